/** `deploy` repairs a cluster that a release has stopped, and still spares one that only the operator cannot reach. */
import { expect, onTestFinished, test, vi } from "vitest";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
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
  expect(bed.world.created, "a CVM was paid for that nobody can admit").toHaveLength(3);
});

test("the plan of a removal names the permit only if no member serves", async () => {
  await bed.reset({ machines: 6 });
  const planRemoval = () => bed.deploy(["--remove", "node1", "--members", "3", "--dry-run"]);
  await bed.killHost(bed.getCvm("node1").machine);
  expect((await planRemoval()).text).not.toContain("permit-cold-start");
  const respond = vi.mocked(get).getMockImplementation() ?? expect.fail("the bed has no members");
  onTestFinished(() => void vi.mocked(get).mockImplementation(respond));
  vi.mocked(get).mockImplementation(async (url, ...rest) => {
    const response = await respond(url, ...rest);
    if (!`${url}`.includes("/health")) return response;
    return { ...response, status: 503, text: JSON.stringify({ detail: "it waits for node1" }) };
  });
  const run = await planRemoval();
  expect(run.stderr, run.text).toMatch(/^warning: no member serves now.*permit-cold-start/m);
});

const wayBack = "run this command with --release 1.0.0+core";

test.each(defects.filter((defect) => defect !== "crashes again and again"))(
  "each run of an upgrade to a release that %s names the way back",
  async (defect) => {
    await bed.reset();
    await showDefect(defect);
    for (const run of [await bed.deploy(upgrade), await bed.deploy(upgrade)]) {
      expect(run.code, run.text).toBe(1);
      expect(run.stderr).toContain(wayBack);
    }
  },
);

test("an upgrade to a release with a failing daemon stops at the first member", async () => {
  await bed.reset();
  await showDefect("has a failing daemon");
  await bed.deploy(upgrade, { text: "waiting for node2" });
  expect(listRestarts(await bed.deploy(upgrade))).toEqual([]);
});

test("an upgrade names the way back while it waits for a cluster that has stopped", async () => {
  await bed.reset();
  await showDefect("hangs as leader");
  const run = await bed.deploy(upgrade);
  const [warning] = /^warning: no member serves.* may hang at node\d.*/m.exec(run.stderr) ?? [];
  expect(warning, run.text).toContain(wayBack);
});

test("an upgrade that stops before the old hash is removed names the way back", async () => {
  await bed.reset();
  const respond = vi.mocked(get).getMockImplementation() ?? expect.fail("the bed has no members");
  onTestFinished(() => void vi.mocked(get).mockImplementation(respond));
  // The nodes serve, and exit just when the run asks what they run.
  vi.mocked(get).mockImplementation((url, ...rest) => {
    if (`${url}`.includes("/attestation") && hasRelease(bed.getCvm("node2"), "1.1.0"))
      bed.world.hiddenMembers.add("node2");
    return respond(url, ...rest);
  });
  const run = await bed.deploy(upgrade);
  expect(run.stderr).toMatch(/does not report what it runs.*only if its machine is at fault/);
  expect(run.stderr).toContain(wayBack);
});

test("a repair that leaves the cluster waiting for a dead machine names the permit first", async () => {
  await bed.reset({ machines: 6 });
  await bed.deployFully(upgrade);
  await showDefect("hangs at once");
  await bed.killHost(bed.getCvm("node2").machine, { status: "unknown", isOffered: false });
  const run = await bed.deploy(goBack);
  expect(listRestarts(run), run.text).toEqual(["node1", "node3"]);
  expect(run.stderr).toMatch(/error: .*still down.*permit-cold-start node2 .*--remove node2/);
  expect(run.text).not.toContain("--release 1.1.0");
});

test("a dead machine in a cluster that serves needs no permit", async () => {
  await bed.reset({ machines: 6 });
  await bed.killHost(bed.getCvm("node2").machine, { status: "unknown", isOffered: false });
  const run = await bed.deploy(upgrade);
  expect(run.stderr).toMatch(/error: .*--remove node2/);
  expect(run.stderr).not.toContain("permit-cold-start");
});

test("a repaired member gets time to join a quorum that the operator cannot reach", async () => {
  await bed.reset();
  const cvm = bed.getCvm("node1");
  cvm.node &&= { ...cvm.node, standing: "silent" };
  bed.world.hiddenMembers.add("node2").add("node3");
  const run = await bed.deploy(upgrade);
  expect(listRestarts(run), run.text).toEqual(["node1"]);
  expect(bed.world.outageCount).toBe(0);
});

test("a long reason of a member is shown whole, and once", async () => {
  await bed.reset();
  const respond = vi.mocked(get).getMockImplementation() ?? expect.fail("the bed has no members");
  onTestFinished(() => void vi.mocked(get).mockImplementation(respond));
  const waitingFor = `node2: ${"a long cause, ".repeat(30)}and the remedy`;
  vi.mocked(get).mockImplementation(async (url, ...rest) => {
    const response = await respond(url, ...rest);
    const detail = `no leader; it waits for ${waitingFor}`;
    const text = JSON.stringify({ ...JSON.parse(response.text), waitingFor, detail });
    return { ...response, text, status: `${url}`.includes("/health") ? 503 : response.status };
  });
  const run = await bed.deploy();
  expect(run.stderr).toContain(`no leader; it waits for ${waitingFor}`);
  expect(run.stderr).not.toContain("it is waiting for");
});
