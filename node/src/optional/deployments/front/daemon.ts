/**
 * Load-balances front ports at one member. The member listens on all front ports, and accepts forwarded connections for
 * its own replicas.
 */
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

/** Much shorter than the time for which a replica keeps serving after it is asked to stop. */
const pollIntervalMs = { busy: 250, idle: 1_000 } as const;
/** Idle timeout. Anybody may connect, and a front holds a limited number of connections. */
const idleMsMax = 300_000;
const retryMs = 10_000;
const streamName = (port: number) => `front:${port}`;

/** @param socket the path of the container engine's socket; null if this member runs no replicas */
export async function serveFronts(
  context: MemberContext,
  range: PortRange,
  socket: string | null,
): Promise<never> {
  const streams = context.streams();
  if (streams === null) throw new Error("this node cannot forward connections");
  let fronts: ReadonlyMap<number, Front> = new Map();
  const addresses = socket === null ? null : createAddressCache(context, socket);
  for (let port = range.first; port <= range.last; port += 1) {
    streams.offer(streamName(port), (id) => {
      const backend = fronts.get(port)?.backends.find(({ replica }) => replica.id === id);
      return backend?.replica.member === context.member ? (addresses?.get(backend) ?? null) : null;
    });
  }
  const connectionCounts = new Map<number, number>();
  const createListener = (host: string, front: Front): StreamListener => ({
    host,
    port: front.listenPort,
    name: streamName(front.listenPort),
    idleMsMax,
    routes: () => {
      const connectionCount = connectionCounts.get(front.listenPort) ?? 0;
      connectionCounts.set(front.listenPort, connectionCount + 1);
      return roundRobinRoutes(front, connectionCount);
    },
  });
  // Replicas connect through the engine's bridge, on which a node that is bound to loopback does not listen.
  const needsBridge = socket !== null && ["127.0.0.1", "localhost", "::1"].includes(streams.host);
  let bridge: string | null = null;
  const runBridgeLookup = oneAtATime(context, "replicas cannot reach the front ports", retryMs);
  const listeners = streams.createEntrances();
  try {
    for (;;) {
      fronts = context.read((tables) => listFronts(tables, range));
      const allFronts = [...fronts.values()];
      addresses?.keepOnly(allFronts.flatMap(({ backends }) => backends));
      const usedFronts = allFronts.filter(({ isUsed }) => isUsed);
      await listeners.set([
        ...allFronts.map((front) => createListener(streams.host, front)),
        ...usedFronts.flatMap((front) => (bridge === null ? [] : createListener(bridge, front))),
      ]);
      if (needsBridge && usedFronts.length > 0 && bridge === null) {
        runBridgeLookup(async () => {
          bridge = await fetchBridgeAddress(socket);
        });
      }
      await pause(allFronts.length > 0 ? pollIntervalMs.busy : pollIntervalMs.idle, undefined, {
        signal: context.signal,
      });
    }
  } finally {
    await listeners.set([]);
  }
}

/**
 * Caches replica addresses. The engine is queried again after each start of a replica, because each start may publish
 * different ports.
 */
function createAddressCache(context: MemberContext, socket: string) {
  const addressCache = new Map<string, Promise<Address | null>>();
  const cacheKey = ({ replica: { deployment, id, restarts, urls }, port }: Backend) =>
    JSON.stringify([deployment, id, restarts, urls, port]);

  async function lookUpAddress({ replica, port }: Backend): Promise<Address | null> {
    const { workloadHost } = await findWorkloadHost(socket, context);
    const container = await findContainer(workloadHost, `${replica.deployment}/${replica.id}`);
    if (container === null) throw new Error("the replica's container no longer exists");
    return findPortAddress(workloadHost, container, port);
  }

  return {
    get(backend: Backend): Promise<Address | null> {
      const key = cacheKey(backend);
      const address = addressCache.getOrInsertComputed(key, () => lookUpAddress(backend));
      address.catch(() => addressCache.delete(key));
      return address;
    },
    keepOnly(backends: readonly Backend[]): void {
      const wanted = new Set(backends.map(cacheKey));
      for (const key of addressCache.keys()) if (!wanted.has(key)) addressCache.delete(key);
    },
  };
}

const subnet = z.object({ Subnet: z.string(), Gateway: z.string().optional() });
const network = z.object({ IPAM: z.object({ Config: z.array(subnet) }) });

/** The address that the engine gives containers for `host-gateway`. */
async function fetchBridgeAddress(socket: string): Promise<string> {
  const { IPAM } = network.parse(await createEngineClient(socket).json("GET", "/networks/bridge"));
  const ipv4Config = IPAM.Config.find(({ Subnet }) => !Subnet.includes(":"));
  if (ipv4Config === undefined) throw new Error("the engine's bridge has no IPv4 address");
  // After its first start, an engine may report only the subnet. The gateway is then the subnet's first address.
  return (
    ipv4Config.Gateway ||
    ipv4Config.Subnet.replace(/(\d+)\/\d+$/, (_, lastOctet) => `${Number(lastOctet) + 1}`)
  );
}
