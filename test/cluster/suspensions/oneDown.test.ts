/**
 * In the production shape, a member that is down or cut off is suspended, and the outage ends without an operator.
 * Each test waits 45 s for that, so they run at the same time.
 */
import { readFile } from "node:fs/promises";
import { afterAll, test } from "vitest";
import type { NodeStatus } from "../../../node/src/runtime/api/status.ts";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { measureOutages, type OutageResult } from "../../../scripts/lab/bench/outages/measure.ts";
import { outages } from "../../../scripts/lab/bench/outages/schedule.ts";
import { prepareCluster } from "../../../scripts/lab/bench/outages/systems.ts";
import { startWriter } from "../../../scripts/lab/bench/outages/writer.ts";
import {
  type FaultInjectionHandle,
  openFaultInjection,
} from "../../../scripts/local/network/faultInjection.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";
import { runCli, tryCli } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";
import { call, patience } from "../privateData/clients.ts";

let proxies: FaultInjectionHandle;
afterAll(() => proxies?.close());
const cluster = useCluster(async (dataDir) => {
  proxies = await openFaultInjection(createLayout(dataDir), () => undefined);
  return { ...proxies, production: true };
});
const crashing = useCluster({ production: true, nodeEnvironment: { CHAIN_POLL_MS: "60000" } });

const fetchStatus = (position: number) =>
  call<NodeStatus>(`${cluster.nodes[position]?.url}/status`);
const readOutput = async (...args: readonly string[]) =>
  (await tryCli([...args, "--data-dir", cluster.layout.dataDir])).stdout;

test.concurrent("a member that is cut off is reported as suspended, and counts again with the same boot", async ({
  expect,
  onTestFinished,
}) => {
  const system = await prepareCluster(cluster);
  const writer = startWriter(system.clientUrls);
  onTestFinished(writer.stop);
  const leader = await leaderPosition(cluster);
  const cutOff = (leader + 1) % 3;
  const name = `node${cutOff + 1}`;
  const { wallet, endpoint, bootKey } = (await fetchStatus(cutOff)).node;

  await cluster.faults.execute({ kind: "partition", numbers: [cutOff + 1], oneWay: false });
  await system.waitUntilSuspended(cutOff);
  expect((await fetchStatus(leader)).suspended).toEqual([
    { name, wallet, endpoint, message: expect.stringContaining(`has suspended ${name}`) },
  ]);
  const logFile = cluster.nodes[leader]?.logFile ?? "";
  await expect.poll(() => readFile(logFile, "utf8")).toContain(`${name} is suspended`);
  expect(await readOutput("doctor")).toContain(`${name}: suspended`);
  expect(await readOutput("verify", "--root", "dev")).toContain("it is suspended");

  await proxies.faultInjection.clearFaults();
  await expect.poll(() => fetchStatus(leader)).not.toHaveProperty("suspended");
  await cluster.waitUntilServing(patience.timeout);
  expect(await readOutput("doctor")).not.toContain("suspended");

  // Every quorum now needs the member that has returned.
  await cluster.kill(leader, "SIGKILL");
  expect(await writer.timeNextWrite(patience.timeout)).not.toBeNull();
  expect(await writer.checkAcknowledged()).toBeGreaterThan(0);
  expect((await fetchStatus(cutOff)).node.bootKey).toBe(bootKey);
}, 600_000);

test.concurrent("two of three members keep every write through a crash, a reboot and a power cut, and the third returns", async ({
  expect,
}) => {
  const results: OutageResult[] = [];
  // This rejects if an acknowledged write is lost.
  await measureOutages(
    await prepareCluster(crashing),
    outages.filter(({ isOneDown }) => isOneDown),
    { patienceMs, onResult: (result) => results.push(result) },
  );
  expect(results).toMatchObject([
    { suspensionMs: expect.any(Number), remedyMs: null },
    { suspensionMs: null, remedyMs: null },
    { suspensionMs: null, remedyMs: null },
  ]);

  // The contract still has the zero key for the third member.
  const { stdout } = await runCli([
    "verify",
    "--data-dir",
    crashing.layout.dataDir,
    "--root",
    "dev",
  ]);
  expect(stdout).toContain("all 3 members pass");
}, 900_000);
