/** `deploy` repairs a cluster that a release has stopped, and still spares one that only the operator cannot reach. */
import { expect, test } from "vitest";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { readMultisigCall } from "./bed/advice.ts";
import { hasRelease } from "./bed/badRelease.ts";
import { type BadRelease, defects } from "./bed/defects.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import type { RunResult } from "./bed/process.ts";

const bed = await useDeployBed();
const members = ["node1", "node2", "node3"];
const upgrade = ["--release", "1.1.0"];
const goBack = ["--release", "1.0.0"];

async function showDefect(defect: BadRelease["defect"]): Promise<void> {
  bed.world.badRelease = { version: "1.1.0", defect, seed: 1 };
  await bed.pass(600);
}

function listRestarts({ stdout }: RunResult): readonly string[] {
  return stdout.match(/node\d(?= restarts$)/gm) ?? [];
}

function expectRepair(run: RunResult): void {
  expect(listRestarts(run).toSorted(), run.text).toEqual(members);
  expect(bed.listServing()).toEqual(members);
  expect(bed.world.outageCount, "a restart has stopped a cluster that served").toBe(0);
  expect(bed.world.cvms.filter((cvm) => hasRelease(cvm, "1.1.0"))).toEqual([]);
}

test.each(defects)("one run takes back a release that %s", async (defect) => {
  await bed.reset();
  await bed.deployFully(upgrade);
  await showDefect(defect);
  const run = await bed.deploy(goBack);
  expect(run.code, run.text).toBe(0);
  expectRepair(run);
});

test("an operator who reaches no member restarts only one, however often they try", async () => {
  await bed.reset();
  for (const name of members) bed.world.hiddenMembers.add(name);
  const runs = [await bed.deploy(upgrade), await bed.deploy(upgrade)];
  expect(runs.map(listRestarts)).toEqual([["node1"], []]);
  for (const { stderr } of runs)
    expect(stderr).toContain("check that this machine can reach node1");
  expect(bed.world.outageCount).toBe(0);
  bed.world.hiddenMembers.clear();
  await bed.deployFully(upgrade);
  expect(bed.world.outageCount).toBe(0);
});

test("an operator who reaches only one member of a serving cluster restarts none", async () => {
  await bed.reset();
  bed.world.hiddenMembers.add("node1").add("node2");
  const run = await bed.deploy(upgrade);
  expect(run.stderr).toContain("check that this machine can reach node1, node2");
  expect(listRestarts(run)).toEqual([]);
});

test("a run says that the repair waits for the timelock if the good hash was removed", async () => {
  await bed.reset({ owner: "timelock" });
  const runs = await bed.deployFully(upgrade);
  expect(runs.map(({ stderr }) => stderr).join()).not.toContain("cannot repair");
  await showDefect("hangs at once");
  const waiting = await bed.deploy(goBack);
  expect(waiting.stderr).toContain("cannot repair that before the timelock's delay has passed");
  expect(listRestarts(waiting)).toEqual([]);
  await bed.approve(waiting);
  expectRepair(await bed.deploy(goBack));
});

test("a repair does not wait for an operation that it does not need", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.approve(await bed.deploy(upgrade));
  await bed.deploy(upgrade);
  await showDefect("hangs as leader");
  const run = await bed.deploy([...goBack, "--move-to-os-image", newerImage.hash]);
  expect(readMultisigCall(run), run.text).not.toBeNull();
  expectRepair(run);
});

test("a repair comes before the removal of a member, which needs a leader", async () => {
  await bed.reset({ machines: 6 });
  await bed.deployFully(upgrade);
  await showDefect("hangs at once");
  await bed.killHost(bed.getCvm("node1").machine);
  const run = await bed.deploy([...goBack, "--remove", "node1", "--members", "3"]);
  expect(listRestarts(run), run.text).toEqual(["node2", "node3"]);
  expect(run.stderr).toContain("permit a cold start without it");
});
