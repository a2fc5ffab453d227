/** Faults that a person causes with the tools that `dstack-cluster start --faults` puts between the nodes. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { ClockStatus } from "../../node/src/runtime/clock/clusterClock.ts";
import { createLayout } from "../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../scripts/clusterAccess/record.ts";
import { findLeader, startFaultCluster } from "../scripts/lab/faults/faultCluster.ts";
import { increment } from "../scripts/local/start/command.ts";
import { getJson, type Status } from "../support/clients.ts";

const faultsBasePort = await findBasePort(3);
const getUrl = (basePort: number, number: number) => `http://127.0.0.1:${basePort + number - 1}`;

/** The member serves, reports its wrong clock, and gives its log entries the right time. */
async function expectClockIgnored(url: string, wrongByMs: number): Promise<void> {
  const health = () => getJson<{ clock: ClockStatus }>(`${url}/health?verbose`);
  const isWrong = expect.toSatisfy((ms) => Math.abs(ms - wrongByMs) < 60_000);
  await expect.poll(health).toMatchObject({
    ok: true,
    clock: { ok: false, aheadMs: { cluster: isWrong, members: isWrong } },
  });
  const metrics = await (await fetch(`${url}/metrics`)).text();
  expect(metrics).toMatch(/^dstack_cluster_clock_offset_seconds -1\d{3}\b/m);
  const { commitIndex } = await getJson<Status>(`${url}/status`);
  const { entries } = await getJson<{ entries: { time: number }[] }>(
    `${url}/log?from=${commitIndex}&limit=1`,
  );
  expect(entries[0]?.time).toBeGreaterThan(Date.now() + wrongByMs / 2);
}

test("clone, RPC, clock and link faults can be injected, shown and healed", async () => {
  const { place, fault, refused } = await startFaultCluster(faultsBasePort, "--faults");
  const processNames = () =>
    readRecord(createLayout(place.dataDir).record)?.processes.map(({ name }) => name);
  const first = findLeader(await fault("clock", "all", "-30m"));
  expect(await increment(getUrl(faultsBasePort, first))).toBe(1);
  await expectClockIgnored(getUrl(faultsBasePort, first), -1_800_000);

  const clonedFollower = (first % 3) + 1;
  const cloned = await fault("clone", String(clonedFollower));
  expect(cloned.after[clonedFollower - 1]).toContain("clock -30m");
  const log = createLayout(place.dataDir).log(`node${clonedFollower}-clone`);
  await expect.poll(() => readFileSync(log, "utf8")).toContain("the disk was read");
  expect(await refused("clone", String(clonedFollower))).toContain(
    "is already running; `fault heal` stops it",
  );
  expect(processNames()).toContain(`node${clonedFollower}-clone`);
  const lastLeader = findLeader(await fault("heal"));
  expect(processNames()).toHaveLength(5);

  const fetchTerm = async (number: number) =>
    (await getJson<Status>(`${getUrl(faultsBasePort, number)}/status`)).term;
  const lastTerm = await fetchTerm(lastLeader);
  const lied = await fault("lies", "leader", "leader");
  expect(lied.after.filter((row) => row.includes("RPC lies about the leader"))).toHaveLength(1);
  const second = findLeader(lied);
  expect(await fetchTerm(second)).toBeGreaterThan(lastTerm);
  expect(await increment(getUrl(faultsBasePort, second))).toBe(2);
  const healed = await fault("heal");
  expect(healed.output).not.toMatch(/after.*[(]RPC lies/);

  const old = findLeader(healed);
  const unheard = await fault("partition", "leader", "--one-way");
  expect(unheard.after[old - 1]).toContain("not heard");
  expect(findLeader(unheard)).not.toBe(old);
  const slow = await fault("slow", "all", "50");
  expect(slow.after.filter((row) => row.includes("links 50 ms slower"))).toHaveLength(3);
  expect(await increment(getUrl(faultsBasePort, findLeader(slow)))).toBe(3);
  const last = await fault("heal");
  expect(last.after.every((row) => row.endsWith(" healthy"))).toBe(true);
});

test("a cold start that needs every member reports which one is missing", async () => {
  const plainBasePort = await findBasePort(3);
  const { fault, refused } = await startFaultCluster(plainBasePort);
  await fault("kill", "1", "2");
  const lonely = await fault("restart", "1");
  expect(lonely.output).toContain(
    "a cold start needs every member that is not suspended: node2 is down",
  );
  expect(lonely.after[0]).toContain("running recovering");
  const whole = await fault("restart", "2");
  expect(await increment(getUrl(plainBasePort, findLeader(whole)))).toBe(1);
  expect(await refused("clock", "1", "+1h")).toContain("`npx dstack-cluster start --faults`");
  expect(await refused("clone", "1")).toContain("`npx dstack-cluster start --faults`");
});
