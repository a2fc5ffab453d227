/** A real cluster at five times its capacity: it refuses calls, counts correctly, and keeps its leader. */

import { expect, test } from "vitest";
import { closedLoop, openLoop, probe } from "../../scripts/lab/bench/load/workers.ts";
import { readProcessUsage } from "../../scripts/lib/usage.ts";
import type { ClusterNode } from "../../scripts/local/clusterType.ts";
import { type Counter, getJson, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";

/** Memory per node: for code, about 25,000 log entries, and full queues. */
const rssMiBMax = 512;
/** The same limits as in startup/member.ts and guard.ts. */
const callsWaitingMax = 4_096;
const writesAllowedMax = 1_024;
const seconds = 6;
const times = 5;
const sampleIntervalMs = 250;

// On a busy machine a node may not run for a second. Load alone must never cause this.
const cluster = useCluster({ nodeEnvironment: { SUSPECT_AFTER_MS: "3000" } });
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
