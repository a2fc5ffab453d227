/** A real cluster at five times its capacity: it refuses calls, counts correctly, and keeps its leader. */

import { expect, test } from "vitest";
import { closedLoop, openLoop, probe } from "../../scripts/lab/bench/load/workers.ts";
import { readProcessUsage } from "../../scripts/lib/usage.ts";
import type { ClusterNode } from "../../scripts/local/clusterType.ts";
import { type Counter, getJson, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";

/** Memory per node: for code, about 25,000 log entries, and full queues. */
const rssMiBMax = 512;
/** The same limits as in parts/member.ts and guard.ts. */
const callsWaitingMax = 4_096;
const writesAllowedMax = 1_024;
const seconds = 6;
const times = 5;
const lookEveryMs = 250;

// On a busy machine a node may not run for a second. Load alone must never cause this.
const cluster = useCluster({ nodeEnvironment: { SUSPECT_AFTER_MS: "3000" } });
const urls = () => cluster.nodes.map(({ url }) => url);
const writes = () =>
  urls().map((url) => ({ url: `${url}/increment`, method: "POST" as const, body: null }));

test("the cluster sheds load at five times its capacity, applies each write once, and stays connected", async () => {
  const capacity = await closedLoop({ targets: writes(), connections: 96, seconds: 3 });
  const [before, termBefore] = [await counter(), await term()];
  const watching = watch();
  const asked = { urls: urls(), seconds, timeoutMs: 5_000 };
  const perSecond = times * capacity.perSecond;
  const [load, status] = await Promise.all([
    openLoop({ ...asked, perSecond, connections: 4_500, depthMax: 1 }),
    probe({ ...asked, perSecond: 20 }),
  ]);
  const most = await watching.stop();
  const { p50, p99 } = status.latencyMs;
  console.info(
    `capacity ${capacity.perSecond.toFixed(0)}/s; ${JSON.stringify({ ...load.byStatus, ...most })}; ` +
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
  expect(most.rssMiB).toBeLessThan(rssMiBMax);
  expect(most.callsWaiting).toBeLessThanOrEqual(callsWaitingMax);
  expect(most.writesUnderWay).toBeLessThanOrEqual(writesAllowedMax);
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
  const most = { rssMiB: 0, callsWaiting: 0, writesUnderWay: 0 };
  const looks: Promise<void>[] = [];
  const timer = setInterval(() => {
    looks.push(...cluster.nodes.map(look));
  }, lookEveryMs);

  async function look(node: ClusterNode): Promise<void> {
    const metrics = await (await fetch(`${node.url}/metrics`)).text();
    const read = (name: string) =>
      Number(new RegExp(`^dstack_cluster_${name} (\\d+)$`, "m").exec(metrics)?.[1]);
    most.rssMiB = Math.max(most.rssMiB, Math.round(readProcessUsage(node)?.rssMiB ?? 0));
    most.callsWaiting = Math.max(most.callsWaiting, read("calls_waiting"));
    most.writesUnderWay = Math.max(most.writesUnderWay, read("writes_under_way"));
  }

  return {
    async stop() {
      clearInterval(timer);
      await Promise.all(looks);
      return most;
    },
  };
}
