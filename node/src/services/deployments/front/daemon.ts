/** A member's part in the fronts: it listens at all of them, and takes connections for its own replicas. */
import { setTimeout as pause } from "node:timers/promises";
import { type At, z } from "../../../framework/service.ts";
import type { Address, Entrance } from "../../../framework/streams.ts";
import { addressIn, findContainer } from "../member/containers.ts";
import { engineAt } from "../member/engine.ts";
import { findWorkloadHost } from "../member/findWorkloadHost.ts";
import { oneAtATime } from "../member/oneAtATime.ts";
import type { books } from "../tables.ts";
import { type Backend, type Front, frontsIn, type PortRange, routesTo } from "./fronts.ts";

type MemberContext = At<typeof books>;

/** Well within the time for which a replica goes on serving after it was asked to stop. */
const lookMs = { busy: 250, idle: 1_000 } as const;
/** Anybody may connect, and a front has room for only so many. */
const idleMsMax = 300_000;
const againMs = 10_000;
const nameOf = (port: number) => `front:${port}`;

/** @param socket the container engine's; null if this member runs no replicas */
export async function serveFronts(
  at: MemberContext,
  range: PortRange,
  socket: string | null,
): Promise<never> {
  const streams = at.streams();
  if (streams === null) throw new Error("this node has no streams");
  let fronts: ReadonlyMap<number, Front> = new Map();
  const addresses = socket === null ? null : createAddresses(at, socket);
  for (let port = range.first; port <= range.last; port += 1) {
    streams.offer(nameOf(port), (id) => {
      const backend = fronts.get(port)?.backends.find(({ replica }) => replica.id === id);
      return backend?.replica.member === at.member ? (addresses?.of(backend) ?? null) : null;
    });
  }
  const connections = new Map<number, number>();
  const entranceAt = (host: string, front: Front): Entrance => ({
    host,
    port: front.at,
    name: nameOf(front.at),
    idleMsMax,
    routes: () => {
      const nth = connections.get(front.at) ?? 0;
      connections.set(front.at, nth + 1);
      return routesTo(front, nth);
    },
  });
  // Replicas come by the engine's bridge, where a node that serves only its own machine does not listen.
  const needsBridge = socket !== null && ["127.0.0.1", "localhost", "::1"].includes(streams.host);
  let bridge: string | null = null;
  const asking = oneAtATime(at, "replicas do not reach the fronts", againMs);
  const entrances = streams.createEntrances();
  try {
    for (;;) {
      fronts = at.read((c) => frontsIn(c, range));
      const all = [...fronts.values()];
      addresses?.keepOnly(all.flatMap(({ backends }) => backends));
      const used = all.filter(({ isUsed }) => isUsed);
      await entrances.set([
        ...all.map((front) => entranceAt(streams.host, front)),
        ...used.flatMap((front) => (bridge === null ? [] : entranceAt(bridge, front))),
      ]);
      if (needsBridge && used.length > 0 && bridge === null) {
        asking(async () => {
          bridge = await bridgeOf(socket);
        });
      }
      await pause(all.length > 0 ? lookMs.busy : lookMs.idle, undefined, { signal: at.signal });
    }
  } finally {
    await entrances.set([]);
  }
}

/** Asks the engine once for each start of a replica, because each start may publish other ports. */
function createAddresses(at: MemberContext, socket: string) {
  const known = new Map<string, Promise<Address | null>>();
  const keyOf = ({ replica: { deployment, id, restarts, urls }, port }: Backend) =>
    JSON.stringify([deployment, id, restarts, urls, port]);

  async function find({ replica, port }: Backend): Promise<Address | null> {
    const { workloadHost } = await findWorkloadHost(socket, at);
    const container = await findContainer(workloadHost, `${replica.deployment}/${replica.id}`);
    if (container === null) throw new Error("its container is gone");
    return addressIn(workloadHost, container, port);
  }

  return {
    of(backend: Backend): Promise<Address | null> {
      const key = keyOf(backend);
      const found = known.get(key) ?? find(backend);
      known.set(key, found);
      found.catch(() => known.delete(key));
      return found;
    },
    keepOnly(backends: readonly Backend[]): void {
      const wanted = new Set(backends.map(keyOf));
      for (const key of known.keys()) if (!wanted.has(key)) known.delete(key);
    },
  };
}

const subnet = z.object({ Subnet: z.string(), Gateway: z.string().optional() });
const network = z.object({ IPAM: z.object({ Config: z.array(subnet) }) });

/** The address that the engine gives containers for `host-gateway`. */
async function bridgeOf(socket: string): Promise<string> {
  const { IPAM } = network.parse(await engineAt(socket).json("GET", "/networks/bridge"));
  const found = IPAM.Config.find(({ Subnet }) => !Subnet.includes(":"));
  if (found === undefined) throw new Error("the engine's bridge has no IPv4 address");
  // After its first start, an engine may name only the subnet. It has the first address there.
  return found.Gateway || found.Subnet.replace(/(\d+)\/\d+$/, (_, last) => `${Number(last) + 1}`);
}
