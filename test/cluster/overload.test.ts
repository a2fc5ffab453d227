/** A real cluster at five times its capacity: it refuses calls, counts correctly, and keeps its leader. */

import { once } from "node:events";
import { Agent, type IncomingMessage, request } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import type { SessionStart } from "../../node/src/sealed/session.ts";
import { publicOffset } from "../../scripts/clusterAccess/ports.ts";
import { closedLoop, openLoop, probe } from "../../scripts/lab/bench/load/workers.ts";
import { readProcessUsage } from "../../scripts/lib/usage.ts";
import type { ClusterNode } from "../../scripts/local/clusterType.ts";
import { type Counter, getJson, type Status } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { callSealed, fetchSealedKey, postSealed, sealRoute } from "../support/sealedCalls.ts";
import { createVisitor } from "../support/sessions.ts";

/** Memory per node: for code, about 25,000 log entries, and full queues. */
const rssMiBMax = 512;
/** The same limits as in startup/member.ts and guard.ts. */
const callsWaitingMax = 4_096;
const writesAllowedMax = 1_024;
const seconds = 6;
const times = 5;
const sampleIntervalMs = 250;
const batchCalls = 4_000;

// On a busy machine a node may not run for a second. Load alone must never cause this.
const cluster = useCluster({
  nodeEnvironment: {
    SUSPECT_AFTER_MS: "3000",
    SITES: "https://page.example",
    PUBLIC_ROUTES: "GET /counter,POST /increment",
  },
});
const urls = () => cluster.nodes.map(({ url }) => url);
const writes = () =>
  urls().map((url) => ({ url: `${url}/increment`, method: "POST" as const, body: null }));

test("the cluster sheds load at five times its capacity, applies each write once, and stays connected", async () => {
  const capacity = await closedLoop({ targets: writes(), connections: 96, seconds: 3 });
  const [before, termBefore] = [await counter(), await term()];
  const watching = watch();
  const options = { urls: urls(), seconds, timeoutMs: 5_000 };
  const perSecond = times * capacity.perSecond;
  const [load, status] = await Promise.all([
    openLoop({ ...options, perSecond, connections: 4_500, depthMax: 1 }),
    probe({ ...options, perSecond: 20 }),
  ]);
  const peak = await watching.stop();
  const { p50, p99 } = status.latencyMs;
  console.info(
    `capacity ${capacity.perSecond.toFixed(0)}/s; ${JSON.stringify({ ...load.byStatus, ...peak })}; ` +
      `/status p50 ${p50.toFixed(1)} ms, p99 ${p99.toFixed(1)} ms`,
  );

  expect(load.shed).toBeGreaterThan(0);
  expect(load.shedWithRetryAfter).toBe(load.shed);
  expect(load.byStatus).toEqual({ 200: expect.any(Number), 503: load.shed });
  const acknowledged = load.byStatus["200"] ?? 0;
  const grown = (await counter()) - before;
  expect(grown).toBeGreaterThanOrEqual(acknowledged);
  expect(grown).toBeLessThanOrEqual(acknowledged + load.timedOut + load.cut);

  expect(await term()).toBe(termBefore);
  expect(status.terms).toEqual([termBefore]);
  expect(status.answered).toBe(status.asked);
  expect(peak.rssMiB).toBeLessThan(rssMiBMax);
  expect(peak.callsWaiting).toBeLessThanOrEqual(callsWaitingMax);
  expect(peak.writesUnderWay).toBeLessThanOrEqual(writesAllowedMax);
});

test("the cluster serves normally after an overload", async () => {
  const after = await closedLoop({ targets: writes(), connections: 8, seconds: 1 });
  expect(after.perSecond).toBeGreaterThan(0);
  expect(after.failed).toBe(0);
});

const { SEALED_FLOOD_CALLS = "2000" } = process.env;
const sealedCalls = Number(SEALED_FLOOD_CALLS);

test("a flood of sealed calls and of garbage at the leader causes no election, and a page goes on", {
  timeout: 240_000 + 20 * sealedCalls,
}, async () => {
  const leader = cluster.nodes[await leaderPosition(cluster)] as ClusterNode;
  const url = `http://127.0.0.1:${Number(new URL(leader.url).port) + publicOffset}`;
  await expect.poll(() => fetchSealedKey(url)).toBeDefined();
  const [before, termBefore] = [await counter(), await term()];
  const watching = watch();
  const readCpuMs = () => 1_000 * (readProcessUsage(leader)?.cpuSeconds ?? 0);
  const cpuBeforeMs = readCpuMs();
  let isFlooding = true;
  const flood = floodSealed(url, sealedCalls).finally(() => {
    isFlooding = false;
  });
  const pageStatuses = [];
  while (isFlooding) {
    const response = await callSealed(url, "POST /increment");
    await response.arrayBuffer();
    pageStatuses.push(response.status);
    await pause(50);
  }
  const [statuses, peak] = [await flood, await watching.stop()];
  const cpuMsPerRequest = (readCpuMs() - cpuBeforeMs) / (2 * sealedCalls);
  console.info(
    JSON.stringify({ ...statuses, ...peak, cpuMsPerRequest, pageCalls: pageStatuses.length }),
  );

  expect(statuses).toEqual({ 200: sealedCalls, 400: sealedCalls });
  expect(new Set(pageStatuses)).toEqual(new Set([200]));
  expect((await counter()) - before).toBe(pageStatuses.length);
  expect(await term()).toBe(termBefore);
  expect(peak.rssMiB).toBeLessThan(rssMiBMax);
});

/** Sends each valid read, and a copy that fails only after the key exchange. @returns how often each outer status came */
async function floodSealed(url: string, calls: number): Promise<Record<number, number>> {
  const agent = new Agent({ keepAlive: true, maxSockets: 800 });
  const statuses: Record<number, number> = {};
  async function post(body: Uint8Array): Promise<void> {
    const sent = request(`${url}/sealed`, { method: "POST", agent }).end(body);
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    await once(response.resume(), "end");
    const { statusCode = 0 } = response;
    statuses[statusCode] = (statuses[statusCode] ?? 0) + 1;
  }
  for (let left = calls; left > 0; left -= batchCalls) {
    const key = await fetchSealedKey(url);
    const batch = await Array.fromAsync({ length: Math.min(left, batchCalls) }, () =>
      sealRoute(key, "GET /counter"),
    );
    await Promise.all(batch.flatMap(({ sealed }) => [post(sealed), post(sealed.slice(0, -1))]));
  }
  agent.destroy();
  return statuses;
}

test("floods of false signatures and of new addresses cause no election, and a signed-in page goes on", {
  timeout: 240_000,
}, async () => {
  const leader = cluster.nodes[await leaderPosition(cluster)] as ClusterNode;
  const url = `http://127.0.0.1:${Number(new URL(leader.url).port) + publicOffset}`;
  const readStart = () => callSealed(url, "GET /sealed");
  await expect.poll(async () => (await readStart()).status).toBe(200);
  const start = (await (await readStart()).json()) as SessionStart;
  const { id, contract } = (await getJson<NodeStatus>(`${leader.url}/status`)).chain;
  const chain = { chainId: id ?? 0, contract: contract ?? "" };
  const sign = async (name: string, fields = {}) => {
    const session = { ...start, site: "https://page.example", ...fields };
    return { headers: { authorization: await createVisitor(name).signSession(chain, session) } };
  };
  const page = await sign("page");
  const increment = async () => (await callSealed(url, "POST /increment", page)).status;
  const pageStatuses = [await increment()];
  const key = await fetchSealedKey(url);
  const forged = await sign("forger", { address: createVisitor("victim").address });
  const calls = await Array.fromAsync({ length: 600 }, async (_, nth) =>
    sealRoute(key, "GET /counter", nth % 2 === 0 ? forged : await sign(`stranger ${nth}`)),
  );
  const termBefore = await term();
  let isFlooding = true;
  const flood = Promise.all(
    calls.map(async ({ sealed, openResponse }) => {
      const { body } = await postSealed(url, sealed);
      return (await openResponse(body ?? expect.unreachable())).status;
    }),
  ).finally(() => {
    isFlooding = false;
  });
  while (isFlooding) pageStatuses.push(await increment());

  const statuses = await flood;
  expect(
    statuses.filter((status, nth) => ![nth % 2 === 0 ? 401 : 200, 503].includes(status)),
  ).toEqual([]);
  expect(statuses).toEqual(expect.arrayContaining([200, 401]));
  expect(new Set(pageStatuses)).toEqual(new Set([200]));
  expect(await term()).toBe(termBefore);
});

const counter = async () => (await getJson<Counter>(`${urls()[0]}/counter`)).value;
const term = async () => (await getJson<Status>(`${urls()[0]}/status`)).term;

/** Samples all nodes at intervals, and keeps the highest values. */
function watch() {
  const peak = { rssMiB: 0, callsWaiting: 0, writesUnderWay: 0 };
  const samples: Promise<void>[] = [];
  const timer = setInterval(() => {
    samples.push(...cluster.nodes.map(sample));
  }, sampleIntervalMs);

  async function sample(node: ClusterNode): Promise<void> {
    const metrics = await (await fetch(`${node.url}/metrics`)).text();
    const read = (name: string) =>
      Number(new RegExp(`^dstack_cluster_${name} (\\d+)$`, "m").exec(metrics)?.[1]);
    peak.rssMiB = Math.max(peak.rssMiB, Math.round(readProcessUsage(node)?.rssMiB ?? 0));
    peak.callsWaiting = Math.max(peak.callsWaiting, read("calls_waiting"));
    peak.writesUnderWay = Math.max(peak.writesUnderWay, read("writes_under_way"));
  }

  return {
    async stop() {
      clearInterval(timer);
      await Promise.all(samples);
      return peak;
    },
  };
}
