/** A member's side of the fronts: it listens on all front ports, and accepts connections for its own replicas. */
import { setTimeout as pause } from "node:timers/promises";
import { type At, z } from "../../../framework/service.ts";
import type { Address, StreamListener } from "../../../framework/streams.ts";
import { findContainer, findPortAddress } from "../member/containers.ts";
import { createEngineClient } from "../member/engine.ts";
import { findWorkloadHost } from "../member/findWorkloadHost.ts";
import { oneAtATime } from "../member/oneAtATime.ts";
import type { deploymentTables } from "../tables.ts";
import {
  type Backend,
  type Front,
  listFronts,
  type PortRange,
  roundRobinRoutes,
} from "./fronts.ts";

type MemberContext = At<typeof deploymentTables>;

/** Well within the time for which a replica goes on serving after it was asked to stop. */
const pollIntervalMs = { busy: 250, idle: 1_000 } as const;
/** Idle timeout. Anybody may connect, and a front holds a limited number of connections. */
const idleMsMax = 300_000;
const retryMs = 10_000;
const streamName = (port: number) => `front:${port}`;

/** @param socket the container engine's; null if this member runs no replicas */
export async function serveFronts(
  at: MemberContext,
  range: PortRange,
  socket: string | null,
): Promise<never> {
  const streams = at.streams();
  if (streams === null) throw new Error("this node has no streams");
  let fronts: ReadonlyMap<number, Front> = new Map();
  const addresses = socket === null ? null : createAddressCache(at, socket);
  for (let port = range.first; port <= range.last; port += 1) {
    streams.offer(streamName(port), (id) => {
      const backend = fronts.get(port)?.backends.find(({ replica }) => replica.id === id);
      return backend?.replica.member === at.member ? (addresses?.of(backend) ?? null) : null;
    });
  }
  const connections = new Map<number, number>();
  const createListener = (host: string, front: Front): StreamListener => ({
    host,
    port: front.at,
    name: streamName(front.at),
    idleMsMax,
    routes: () => {
      const nth = connections.get(front.at) ?? 0;
      connections.set(front.at, nth + 1);
      return roundRobinRoutes(front, nth);
    },
  });
  // Replicas connect through the engine's bridge, on which a node that is bound to loopback does not listen.
  const needsBridge = socket !== null && ["127.0.0.1", "localhost", "::1"].includes(streams.host);
  let bridge: string | null = null;
  const runBridgeLookup = oneAtATime(at, "replicas do not reach the fronts", retryMs);
  const listeners = streams.createEntrances();
  try {
    for (;;) {
      fronts = at.read((c) => listFronts(c, range));
      const all = [...fronts.values()];
      addresses?.keepOnly(all.flatMap(({ backends }) => backends));
      const used = all.filter(({ isUsed }) => isUsed);
      await listeners.set([
        ...all.map((front) => createListener(streams.host, front)),
        ...used.flatMap((front) => (bridge === null ? [] : createListener(bridge, front))),
      ]);
      if (needsBridge && used.length > 0 && bridge === null) {
        runBridgeLookup(async () => {
          bridge = await fetchBridgeAddress(socket);
        });
      }
      await pause(all.length > 0 ? pollIntervalMs.busy : pollIntervalMs.idle, undefined, {
        signal: at.signal,
      });
    }
  } finally {
    await listeners.set([]);
  }
}

/** Asks the engine once for each start of a replica, because each start may publish other ports. */
function createAddressCache(at: MemberContext, socket: string) {
  const known = new Map<string, Promise<Address | null>>();
  const cacheKey = ({ replica: { deployment, id, restarts, urls }, port }: Backend) =>
    JSON.stringify([deployment, id, restarts, urls, port]);

  async function find({ replica, port }: Backend): Promise<Address | null> {
    const { workloadHost } = await findWorkloadHost(socket, at);
    const container = await findContainer(workloadHost, `${replica.deployment}/${replica.id}`);
    if (container === null) throw new Error("its container is gone");
    return findPortAddress(workloadHost, container, port);
  }

  return {
    of(backend: Backend): Promise<Address | null> {
      const key = cacheKey(backend);
      const found = known.get(key) ?? find(backend);
      known.set(key, found);
      found.catch(() => known.delete(key));
      return found;
    },
    keepOnly(backends: readonly Backend[]): void {
      const wanted = new Set(backends.map(cacheKey));
      for (const key of known.keys()) if (!wanted.has(key)) known.delete(key);
    },
  };
}

const subnet = z.object({ Subnet: z.string(), Gateway: z.string().optional() });
const network = z.object({ IPAM: z.object({ Config: z.array(subnet) }) });

/** The address that the engine gives containers for `host-gateway`. */
async function fetchBridgeAddress(socket: string): Promise<string> {
  const { IPAM } = network.parse(await createEngineClient(socket).json("GET", "/networks/bridge"));
  const found = IPAM.Config.find(({ Subnet }) => !Subnet.includes(":"));
  if (found === undefined) throw new Error("the engine's bridge has no IPv4 address");
  // After its first start, an engine may name only the subnet. It has the first address there.
  return found.Gateway || found.Subnet.replace(/(\d+)\/\d+$/, (_, last) => `${Number(last) + 1}`);
}
