/** `dstack-cluster fault` as a person runs it, against a cluster that `npm start` runs. */

import { join } from "node:path";
import { expect, test } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { findLeader, startFaultCluster } from "../../scripts/lab/faults/faultCluster.ts";
import { callScript, increment } from "../../scripts/local/start/command.ts";
import { temporaryFolder } from "../../support/folders.ts";

const basePort = await findBasePort(3);
const getUrl = (number: number) => `http://127.0.0.1:${basePort + number - 1}`;

test("a cluster survives each fault in turn, and the command shows its effect", async () => {
  const { place, fault, refused } = await startFaultCluster(basePort, "--faults");
  expect(await increment(getUrl(1))).toBe(1);
  const { output: status } = await callScript("status", ["--data-dir", place.dataDir]);
  expect(status.match(/^ {2}node(\d) +\1 +0x[0-9a-f]{40} /gm)).toHaveLength(3);
  const paused = await fault("pause", "leader");
  const second = findLeader(paused);
  expect(paused.after.filter((row) => row.startsWith("after paused - - - - -"))).toHaveLength(1);
  expect(await increment(getUrl(second))).toBe(2);
  await fault("resume");

  await fault("save", String(second));
  expect(await increment(getUrl(second))).toBe(3);
  const cut = await fault("partition", String(second));
  const third = findLeader(cut);
  expect(cut.after[second - 1]).not.toMatch(/ healthy\b/);
  for (const { output } of [paused, cut]) {
    expect(output).toMatch(/^\[ *[\d.]+ s\] node\d: voted no confidence in node\d, with node\d/m);
    expect(output).toMatch(/^\[ *[\d.]+ s\] node\d is the new leader: voted in by node.* 0x\w+$/m);
    expect(output).toMatch(/^\[ *[\d.]+ s\] node\d: serves writes$/m);
  }
  expect(await increment(getUrl(third))).toBe(4);
  await fault("heal");
  await fault("rollback", String(second));
  await fault("wipe", String(third));
  expect(await increment(getUrl(second))).toBe(5);
  expect((await fault("kill", "all")).output).toContain("no service is expected: a quorum is 2 of");
  const leads = findLeader(await fault("heal"));
  const successor = leads === 1 ? 2 : 1;
  expect(findLeader(await fault("handover", String(successor)))).toBe(successor);
  expect(await refused("handover", "leader")).toContain(
    "is already the leader; expected a follower",
  );
  expect((await fault("chain", "reorg", "1")).output).toContain("1 of 1 blocks reverted");
  expect(await increment(getUrl(successor))).toBe(6);
  expect(readRecord(createLayout(place.dataDir).record)?.processes).toHaveLength(5);
});

test("fault explains how to start a cluster if none is running", async () => {
  const dataDir = join(temporaryFolder(), "data");
  const { code, output } = await callScript("fault", ["--data-dir", dataDir, "kill", "leader"]);
  expect(output).toContain(`\`npx dstack-cluster start --data-dir ${dataDir}\``);
  expect(code).toBe(1);
});

test("wrong usage exits with 2, and --help with 0", async () => {
  expect((await callScript("fault", ["kill", "five"])).code).toBe(2);
  expect((await callScript("fault", [])).code).toBe(2);
  const help = await callScript("fault", ["--help"]);
  expect(help.code).toBe(0);
  expect(help.output).toContain("dstack-cluster fault kill leader");
});
