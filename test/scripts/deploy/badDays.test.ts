/** Whole runs of `deploy --phala` in which two things go wrong together, under a timelock. */
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { writeEnvironment } from "../../../scripts/deploy/cvms/memberEnvironment.ts";
import { readDeployment, writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { expectExit } from "../../support/expectExit.ts";
import { readMultisigCall } from "./bed/advice.ts";
import { delaySeconds, useDeployBed } from "./bed/deployBed.ts";
import { copyFolder, restoreFolder } from "./bed/process.ts";
import { getMemberName } from "./bed/world.ts";

const bed = await useDeployBed();
const stillOffered = { status: "running", isOffered: true } as const;
const replacement = ["--remove", "node2", "--members", "3"];

test.each([
  { change: ["--release", "1.1.0"], size: 3 },
  { change: ["--move-to-os-image", newerImage.hash], size: 3 },
  { change: ["--members", "4"], size: 4 },
])(
  "a member is replaced at once while $change.0 waits, which keeps its time",
  async ({ change, size }) => {
    await bed.reset({ owner: "timelock" });
    for (const name of ["node1", "node3"])
      await writeEnvironment(bed.dir, name, { LOG_LEVEL: "debug" });
    await bed.schedule(await bed.deploy(change));
    await bed.killHost(bed.getCvm("node2").machine, stillOffered);
    const repair = await bed.deploy(["--remove", "node2", "--members", `${size}`]);
    expect(bed.listServing(), repair.text).toEqual(["node1", "node3", `node${size + 1}`]);
    expect(repair.text).toContain("Waiting for the timelock");
    expect(readMultisigCall(repair)).toBeNull();

    await bed.pass(delaySeconds);
    const last = await bed.deploy();
    expect(last.code, last.text).toBe(0);
    const cvms = bed.listServing().map((name) => bed.getCvm(name));
    expect(cvms).toHaveLength(size);
    expect(new Set(cvms.map(({ appCompose, image }) => appCompose + image.hash)).size).toBe(1);
  },
);

test("a recovery keeps its operation if the CVM that tried the backup dies during the delay", async () => {
  await bed.reset({ owner: "timelock", machines: 4 });
  const recovery = ["--recover", await bed.backUp()];
  await bed.deleteCvms();
  await bed.schedule(await bed.deploy(recovery));
  await bed.killHost(bed.getCvm("node4").machine, stillOffered);
  await bed.pass(delaySeconds);
  expect((await bed.deploy(recovery)).stderr).toContain("--remove node4 --members 3");
  expect(await bed.deployFully([...recovery, "--remove", "node4", "--members", "3"])).toHaveLength(
    1,
  );
  expect(bed.listServing()).toEqual(["node5", "node6", "node7"]);
});

test("a member is replaced from a running CVM if the only upgraded one has died", async () => {
  await bed.reset({ machines: 4 });
  const oldFile = bed.getCvm("node1").appCompose;
  await bed.deploy(["--release", "1.1.0"], { text: "is healthy again" });
  const upgraded = bed.world.cvms.find(({ appCompose }) => appCompose !== oldFile) ?? expect.fail();
  await bed.killHost(upgraded.machine);
  await bed.deployFully(["--remove", getMemberName(upgraded), "--members", "3"]);
  // It has booted with the old file, and was then updated.
  expect(bed.getCvm("node4")).toMatchObject({ appCompose: upgraded.appCompose, bootCount: 2 });
  expect(bed.listServing()).toHaveLength(3);
});

test("a recovery finishes an upgrade that waits, but begins none", async () => {
  await bed.reset({ owner: "timelock" });
  const recovery = ["--recover", await bed.backUp()];
  const oldFile = bed.getCvm("node1").appCompose;
  await bed.schedule(await bed.deploy(["--release", "1.1.0"]));
  await bed.killHost(bed.getCvm("node1").machine);
  expect((await bed.deploy([...recovery, "BACKUP_KEEP=3"])).stderr).toContain(
    "no new compose hash",
  );
  const runs = await bed.deployFully(recovery);
  expect(runs).toHaveLength(2);
  expect(runs[0]?.text).toContain("This also finishes the upgrade");
  expect(runs[0]?.stderr).toContain("do not withdraw it");
  expect(runs[0]?.stderr).not.toContain("cancel(");
  expect(runs[0]?.text).not.toContain("former member");
  expect(runs[1]?.text).toMatch(/node4 can open the backup.*declare recovery 1/s);
  expect(bed.listServing()).toEqual(["node4", "node5", "node6"]);
  expect(bed.getCvm("node4").appCompose).not.toBe(oldFile);
});

test("an older copy of the folder finishes a scheduled recovery, one of whose calls is no longer needed", async () => {
  await bed.reset({ owner: "timelock" });
  const recovery = ["--recover", await bed.backUp()];
  const upgrade = await bed.deploy(["--release", "1.1.0"]);
  const copy = copyFolder(bed.dir);
  await bed.deleteCvms();
  await bed.schedule(await bed.deploy(recovery));
  await bed.schedule(upgrade);
  await bed.pass(delaySeconds);
  restoreFolder(bed.dir, copy);
  const files = ["--dir", bed.dir, "--record", bed.record];
  const byHand = await bed.run(["deploy", ...files, "--unlocked", bed.operator, "--yes"]);
  expect(byHand.text).toContain("execute in the timelock: allow the compose hash");
  expect(await bed.deployFully(recovery)).toHaveLength(1);
  expect(bed.listServing()).toEqual(["node4", "node5", "node6"]);
});

test("a replacement that needs a new machine does not schedule a waiting upgrade again", async () => {
  await bed.reset({ owner: "timelock", machines: 4 });
  await bed.schedule(await bed.deploy(["--release", "1.1.0"]));
  await bed.killHost(bed.getCvm("node2").machine);
  const repair = await bed.deploy(replacement);
  expect(repair.text).toMatch(/^schedule in the timelock: allow the device 0x\w+:$/m);
  await bed.schedule(repair);
  await bed.pass(delaySeconds);
  const last = await bed.deploy();
  expect(last.code, last.text).toBe(0);
  expect(bed.listServing()).toEqual(["node1", "node3", "node4"]);
});

test("a dead machine is skipped even if it is still offered, and its CVM was deleted", async () => {
  await bed.reset({ owner: "timelock" });
  const cvm = bed.getCvm("node2");
  await bed.killHost(cvm.machine, stillOffered);
  await bed.deleteCvms([cvm]);
  expect(await bed.deployFully(replacement)).toHaveLength(1);
  expect(bed.listServing()).toEqual(["node1", "node3", "node4"]);
});

test("the multisig's call does not wait for the finality of earlier changes", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.schedule(await bed.deploy(["--device", "d1".repeat(32)]));
  await bed.pass(delaySeconds);
  expect((await bed.deploy([], { change: 1, when: "after" })).code).toBeNull();
  const run = await bed.deploy(["--release", "1.1.0"]);
  expect(readMultisigCall(run), run.text).not.toBeNull();
  expect(run.text).not.toContain("Waiting for finality");
});

test("a copy of the folder from before a replacement is told that it is old", async () => {
  await bed.reset({ owner: "timelock" });
  const copy = copyFolder(bed.dir);
  await bed.deleteCvms([bed.getCvm("node2")]);
  await bed.deployFully(replacement);
  restoreFolder(bed.dir, copy);
  expect((await bed.deploy()).stderr).toContain("expected the newest copy of the folder");
});

test("without a quorum, a replacement pays for nothing, and advises a recovery", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.killHost(bed.getCvm("node1").machine);
  const run = await bed.deploy(["--remove", "node1", "--remove", "node3", "--members", "3"]);
  expect(run).toMatchObject({ code: 1, changeCount: 0 });
  expect(run.stderr).toContain("recover the cluster with --recover");
});

test("the old boot errors of stopped members do not keep an upgrade from restarting them", async () => {
  await bed.reset();
  for (const cvm of bed.world.cvms) {
    cvm.stop();
    cvm.bootError = "it could not register with the gateway at first";
  }
  await bed.deployFully(["--release", "1.1.0"]);
  expect(bed.listServing()).toEqual(["node1", "node2", "node3"]);
});

test.each([
  { name: "a run that keeps members whose CVMs are gone", args: [], isDeleted: true },
  { name: "a removal", args: ["--remove", "node1"], isDeleted: false },
])("without a quorum, $name pays for nothing, and advises a recovery", async (row) => {
  await bed.reset();
  if (row.isDeleted) await bed.deleteCvms([bed.getCvm("node1"), bed.getCvm("node3")]);
  else await bed.killHost(bed.getCvm("node1").machine);
  await bed.expectRefusal([...row.args, "--dry-run"], /^error: .*recover the cluster with/m);
});

test("a member whose removal is under way does not count for the quorum that is left", async () => {
  await bed.reset();
  await bed.killHost(bed.getCvm("node1").machine);
  const saved = (await readDeployment(bed.dir)) ?? expect.fail();
  const { node1, ...members } = saved.members;
  await writeDeployment(bed.dir, { ...saved, members, lost: [node1 ?? expect.fail()] });
  await bed.expectRefusal(["--members", "3"], "recover the cluster with --recover");
});

test("the provider's word that a quorum is lost leads to no recovery while members serve", async () => {
  await bed.reset();
  bed.world.conditions.deadHosts.set(bed.getCvm("node1").machine, stillOffered);
  const run = expectExit(await bed.deploy(["--dry-run"]), 0, "if these CVMs are lost");
  expect(run.stderr).not.toContain("--recover");
});

test("a delay that ends during a replacement does not leave the upgrade reported as waiting", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.schedule(await bed.deploy(["--release", "1.1.0"]));
  await bed.deleteCvms([bed.getCvm("node2")]);
  bed.when("node4 has the CVM", () => bed.chain.rpc.call("evm_increaseTime", [delaySeconds]));
  expectExit(await bed.deploy(replacement), 1, "node4 serves", "delay has ended meanwhile");
  expectExit(await bed.deploy(), 0);
});

test("a replacement waits for an upgrade that changes the secrets, which would not suit the old file", async () => {
  await bed.reset({ owner: "timelock" });
  const keys = { RPC_KEYS: "made-up-key-of-some-length" };
  for (const name of ["node1", "node2", "node3"]) await writeEnvironment(bed.dir, name, keys);
  await bed.schedule(await bed.deploy([`RPC_URLS=${bed.chain.url}/?key={key}`]));
  await bed.deleteCvms([bed.getCvm("node2")]);
  await writeEnvironment(bed.dir, "node4", keys);
  expectExit(await bed.deploy(replacement), 1, "the new member waits for the upgrade");
  expect(bed.world.created).toHaveLength(3);
});

test("a run stops for the delay if the timelock itself has to lend a new member's token", async () => {
  await bed.reset({ owner: "timelock" });
  const { timelock: _, ...saved } = (await readDeployment(bed.dir)) ?? expect.fail();
  await writeDeployment(bed.dir, saved);
  await bed.approve(await bed.deploy(["--members", "4"]));
  const run = expectExit(await bed.deploy(), 1, "schedule in the timelock: lend token 4");
  expect(run.stderr).not.toContain("error:");
});

test("one lost member leads to no recovery, even if the operator cannot reach the others", async () => {
  await bed.reset();
  await bed.deleteCvms([bed.getCvm("node2")]);
  bed.world.hiddenMembers.add("node1").add("node3");
  expectExit(await bed.deploy([...replacement, "--dry-run"]), 0);
});

test("a device that the owner removes right after a run has allowed it is not allowed again", async () => {
  await bed.reset();
  const device = `0x${"d1".repeat(32)}` as const;
  await bed.deployFully(["--device", device]);
  const data = AbiFunction.encodeData(membershipAbi, "removeDevice", [device]);
  await bed.chain.send({ from: bed.operator, to: await bed.readContract(), data });
  expect(expectExit(await bed.deploy(), 0, "counts as removed").changeCount).toBe(0);
});
