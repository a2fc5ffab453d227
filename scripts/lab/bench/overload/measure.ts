/**
 * Measures a cluster at several times its capacity: how many requests it rejects, how many it still serves, and whether
 * its members stay connected. No figure is checked against a limit.
 *
 * The members and the load generator share the cores of one machine. At five times the capacity there are too few cores
 * to answer everything, so some requests find all connections busy and are not sent. An idle server is polled in the
 * same way as the members' status, to show the latency that the machine itself adds.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createClient } from "../../../../node/client/index.ts";
import type { counter } from "../../../../node/src/services/counter/index.ts";
import { readProcessUsage } from "../../../lib/usage.ts";
import type { ClosedLoopResult } from "../load/closedLoop.ts";
import type { OpenLoopResult } from "../load/openLoop.ts";
import type { ProbeResult } from "../load/probe.ts";
import { closedLoop, openLoop, probe } from "../load/workers.ts";
import type { BenchSystem, Member } from "../subject.ts";

export type OverloadOptions = {
  /** Duration of the overload. */
  readonly seconds: number;
  /** Seconds of load before anything is measured. */
  readonly warmUp: number;
  /** The load, as a multiple of the capacity measured before. */
  readonly times: number;
};

export type OverloadFigures = {
  readonly times: number;
  readonly capacity: ClosedLoopResult;
  readonly offeredPerSecond: number;
  readonly load: OpenLoopResult;
  /** How much the counter grew during the load: by one for each write. */
  readonly counted: number;
  readonly statusIdle: ProbeResult;
  /** The members' status during the load, in their order. */
  readonly status: ProbeResult;
  readonly idleServer: ProbeResult;
  readonly memory: readonly MemberMemory[];
};

export type MemberMemory = {
  readonly name: string;
  /** Resident memory before the load. The next two fields are the peaks in the first and second half of the load. */
  readonly idleMiB: number;
  readonly firstHalfMiB: number;
  readonly secondHalfMiB: number;
};

const warmUpConnections = 96;
const capacityLoad = { connections: 192, seconds: 5 };
const overload = { connections: 4_500, depthMax: 1, timeoutMs: 5_000 };
const statusPerSecond = 20;
const idleSeconds = 2;
const sampleMs = 250;

export async function measureOverload(
  system: BenchSystem,
  { seconds, warmUp, times }: OverloadOptions,
): Promise<OverloadFigures> {
  const { urls } = system;
  const targets = urls.map(
    (url) => ({ url: `${url}/increment`, method: "POST", body: null }) as const,
  );
  const probeOptions = { perSecond: statusPerSecond, timeoutMs: overload.timeoutMs };
  await closedLoop({ targets, connections: warmUpConnections, seconds: warmUp });
  const statusIdle = await probe({ urls, ...probeOptions, seconds: idleSeconds });
  const idleMemoryMiB = system.members.map(readRssMiB);
  const capacity = await closedLoop({ targets, ...capacityLoad });
  const perSecond = times * capacity.perSecond;
  const counterBefore = await readCounter(urls);
  const idleServer = await startIdleServer();
  const samples = sampleMemory(system.members);
  const [load, status, idleServerProbe] = await Promise.all([
    openLoop({ urls, perSecond, seconds, ...overload }),
    probe({ urls, ...probeOptions, seconds }),
    probe({ urls: [idleServer.url], ...probeOptions, seconds }),
  ]).finally(idleServer.stop);
  return {
    times,
    capacity,
    offeredPerSecond: perSecond,
    load,
    counted: (await readCounter(urls)) - counterBefore,
    statusIdle,
    status,
    idleServer: idleServerProbe,
    memory: samples
      .stop()
      .map((row, position) => ({ ...row, idleMiB: idleMemoryMiB[position] ?? NaN })),
  };
}

async function readCounter(members: readonly string[]): Promise<number> {
  const { call } = createClient({ members }).service<typeof counter>();
  return (await call("GET /counter")).value;
}

function readRssMiB(member: Member): number {
  return readProcessUsage(member)?.rssMiB ?? Number.NaN;
}

function sampleMemory(members: readonly Member[]) {
  const rows = members.map((member) => ({ member, rssMiB: [] as number[] }));
  const timer = setInterval(() => {
    for (const { member, rssMiB } of rows) rssMiB.push(readRssMiB(member));
  }, sampleMs);
  return {
    stop() {
      clearInterval(timer);
      return rows.map(({ member, rssMiB }) => {
        const half = Math.ceil(rssMiB.length / 2);
        return {
          name: member.name,
          firstHalfMiB: Math.max(...rssMiB.slice(0, half)),
          secondHalfMiB: Math.max(...rssMiB.slice(half)),
        };
      });
    },
  };
}

/** Starts an HTTP server in this process, which is otherwise idle during the load. */
async function startIdleServer() {
  const body = JSON.stringify({ term: 0 });
  const server = createServer((_request, response) => {
    response.writeHead(200, { "content-length": Buffer.byteLength(body) });
    response.end(body);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}`,
    stop: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}
