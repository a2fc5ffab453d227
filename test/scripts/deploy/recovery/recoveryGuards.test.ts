/** `deploy --recover` declares nothing, and sends its backup nowhere, until the new members have passed each check. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test, vi } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { withSource } from "../../../../scripts/backup/openSource.ts";
import { planRecovery, toRecoveryRequest } from "../../../../scripts/backup/planRecovery.ts";
import { restoreDeclared } from "../../../../scripts/backup/restoreDeclared.ts";
import { trySeal } from "../../../../scripts/backup/trySeal.ts";
import { UnavailableError } from "../../../../scripts/clusterAccess/request.ts";
import {
  type Deployment,
  fileNames,
  readDeployment,
  writeDeployment,
} from "../../../../scripts/deploymentState/deployment.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { verifyEnclave } from "../../../../scripts/verify/verifyEnclave.ts";
import { expectExit } from "../../../support/expectExit.ts";
import { readMultisigCall } from "../bed/advice.ts";
import { useDeployBed } from "../bed/deployBed.ts";
import { changeResponses, intercept } from "../bed/intercept.ts";
import { copyFolder, restoreFolder } from "../bed/process.ts";

const bed = await useDeployBed();

/** @returns the arguments that recover it. The first new member is node2. */
async function loseCluster(): Promise<readonly string[]> {
  await bed.reset({ members: 1 });
  const file = await bed.backUp();
  await bed.deleteCvms();
  return ["--recover", file];
}

test.each([
  {
    name: "cannot open the backup",
    prepare: () =>
      intercept(trySeal, async () => ({ problem: "otherKeys" as const, text: "other keys" })),
    error: "this run has declared nothing: other keys",
  },
  {
    name: "fails verification",
    prepare: () => intercept(verifyEnclave, () => Promise.reject(new Error("a forged quote"))),
    error: "error: a forged quote; fix the cause first",
  },
])("no recovery is declared if the first new CVM $name", async ({ prepare, error }) => {
  const recovery = await loseCluster();
  prepare();
  expectExit(await bed.deploy(recovery), error.includes("declared") ? 2 : 1, error);
  expect(await bed.countRecoveries()).toBe(0);
});

test("no member gets the backup if the last of them fails verification", async () => {
  const recovery = await loseCluster();
  intercept(verifyEnclave, (verify, member, ...rest) =>
    member.wallet === bed.world.cvms[1]?.identity.wallet
      ? Promise.reject(new Error("a forged quote"))
      : verify(member, ...rest),
  );
  expectExit(await bed.deploy([...recovery, "--members", "2"]), 1, "a forged quote");
  expect(bed.world.restoredRecovery).toBe(0);
});

test("a recovery repeats the checks whose connections are lost", async () => {
  const recovery = await loseCluster();
  const lost = new UnavailableError("the connection was reset", { hasResponded: false });
  vi.mocked(verifyEnclave).mockRejectedValueOnce(lost);
  vi.mocked(trySeal).mockRejectedValueOnce(lost);
  expectExit(await bed.deploy(recovery), 0, "node2 can open the backup");
  expect(bed.listServing()).toEqual(["node2"]);
});

test.each([
  { name: "has not read the declaration", status: { recovery: undefined } },
  { name: "has no leader", status: { role: "candidate" } },
])("the backup waits for a member that $name", async ({ status }) => {
  const recovery = await loseCluster();
  let restoredEarly: number | null = null;
  changeResponses("/status", () => (restoredEarly === null ? status : {}));
  bed.when("\nRestore", () => (restoredEarly = bed.world.restoredRecovery), 60_000);
  expectExit(await bed.deploy(recovery), 0);
  expect(restoredEarly).toBe(0);
});

test("a restore starts over only if the members hold wrong records, and keeps them after any other error", async () => {
  const recovery = await loseCluster();
  const failures = [
    new Error("the connection was reset"),
    Object.assign(new Error("the hash differs"), { condition: "backupDamaged" }),
  ];
  const startsOver: boolean[] = [];
  intercept(restoreDeclared, async (restore, etcd, source, options) => {
    startsOver.push(options?.startsOver === true);
    const failure = failures.shift();
    if (failure !== undefined) throw failure;
    return await restore(etcd, source, options);
  });
  expectExit(await bed.deploy(recovery), 1, "the connection was reset");
  expectExit(await bed.deploy(recovery), 0);
  expect(startsOver).toEqual([false, false, true]);
});

test.each<{ name: string; change: Partial<Deployment>; error: string }>([
  { name: "has no contract", change: { contract: null }, error: "has no deployed cluster" },
  {
    name: "has yet to create its contract",
    change: { creation: { salt: `0x${"5a".repeat(32)}`, owner: bed.operator } },
    error: "has no deployed cluster",
  },
  { name: "is for another chain", change: { chainId: 1 }, error: "is for chain 1" },
])("no recovery begins from a folder that $name", async ({ change, error }) => {
  const recovery = await loseCluster();
  const saved = (await readDeployment(bed.dir)) ?? expect.fail();
  await writeDeployment(bed.dir, { ...saved, ...change });
  const { stdout } = await bed.expectRefusal(recovery, error);
  expect(stdout).toBe("");
});

test("a recovery does not go on if its declaration names the backup with another revision", async () => {
  const recovery = await loseCluster();
  await bed.deploy(recovery, { text: "can open the backup" });
  const to = await bed.readContract();
  const plan = await withSource({ file: recovery[1] ?? "" }, (source) =>
    planRecovery(bed.chain.rpc, to, source),
  );
  const expiry = (await bed.chain.readTimeMs()) / 1_000 + 86_400;
  const request = toRecoveryRequest(plan, { genesisSize: 1, expiry });
  const data = AbiFunction.encodeData(membershipAbi, "declareRecovery", [
    { ...request, revision: 2n },
  ]);
  await bed.chain.send({ from: bed.operator, to, data });
  await bed.expectRefusal(recovery, "does not have this backup's values", "--recovery-number 2");
});

test("a cluster that has a provider is not recovered without it", async () => {
  const recovery = await loseCluster();
  const files = ["--dir", bed.dir, "--record", bed.record];
  const run = await bed.run(["deploy", ...files, "--unlocked", bed.operator, "--yes", ...recovery]);
  expectExit(run, 2, "was deployed with --phala: expected that option");
  expect(existsSync(join(bed.dir, fileNames.beforeRecovery))).toBe(false);
});

test("a folder from before an upgrade recovers the cluster only with the release that it last had", async () => {
  await bed.reset({ members: 1 });
  const older = copyFolder(bed.dir);
  await bed.deployFully(["--release", "1.1.0"]);
  const recovery = ["--recover", await bed.backUp()];
  await bed.deleteCvms();
  restoreFolder(bed.dir, older);
  await bed.expectRefusal(recovery, "a recovery allows no new compose hash");
  expectExit(await bed.deploy([...recovery, "--release", "1.1.0", "--dry-run"]), 0);
});

test("a declared recovery goes on neither with fewer members, nor from a copy that lacks its members", async () => {
  const recovery = await loseCluster();
  await bed.deploy([...recovery, "--members", "2"], { text: "all memberships: done" });
  const older = copyFolder(bed.dir);
  await bed.expectRefusal([...recovery, "--remove", "node3"], "expected --members 2");
  await bed.deploy(recovery, { text: "get the backup" });
  restoreFolder(bed.dir, older);
  await bed.expectRefusal(recovery, "has members that this folder does not list");
});

test.each([
  {
    name: "no allowed machine is left",
    machines: 4,
    async lose() {
      for (const { machine } of bed.world.cvms) await bed.killHost(machine);
    },
  },
  {
    name: "the new image is not allowed yet",
    args: ["--move-to-os-image", newerImage.hash],
    lose: () => bed.deleteCvms(),
  },
  {
    name: "all machines seem dead, although they accept orders",
    lose() {
      for (const cvm of bed.world.cvms) Object.assign(cvm, { node: null, instanceId: null });
    },
  },
])(
  "the delay of a recovery begins without a trial if $name",
  async ({ machines = 2, args = [], lose }) => {
    await bed.reset({ owner: "timelock", machines });
    const recovery = ["--recover", await bed.backUp(), "--share-machines", ...args];
    await lose();
    const run = expectExit(await bed.deploy(recovery), 1, "Skipped, because");
    expect(readMultisigCall(run), run.text).not.toBeNull();
    expect(bed.world.created).toHaveLength(3);
  },
);

test("the CVM of a trial gets a new image before the declaration only if that image can boot", async () => {
  const move = ["--move-to-os-image", newerImage.hash];
  const recovery = await loseCluster();
  await bed.deploy(recovery, { text: "can open the backup" });
  await bed.deploy([...recovery, ...move], { text: "can open the backup" });
  expect(bed.getCvm("node2").image).toEqual(newerImage);
  expect(await bed.countRecoveries()).toBe(0);

  await bed.reset({ members: 1, owner: "timelock" });
  const delayed = ["--recover", await bed.backUp()];
  await bed.deleteCvms();
  await bed.deploy(delayed);
  await bed.deployFully([...delayed, ...move]);
  expect(bed.getCvm("node2")).toMatchObject({ image: newerImage, bootCount: 2 });
});

test("a spare token lets no new member join the old cluster while a recovery waits", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.deployFully(["--remove", "node3"]);
  await bed.deployFully();
  const recovery = ["--recover", await bed.backUp()];
  await bed.deleteCvms();
  const run = expectExit(await bed.deploy(recovery), 1, "Waiting for the timelock");
  expect(run.text).not.toContain("Admission");
});
