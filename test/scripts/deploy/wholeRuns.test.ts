/** Whole runs of `deploy --phala`, one for each thing that an operator wants from it. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { describe, expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { membershipReader } from "../../../scripts/contracts/membership.ts";
import { listMemberAddresses } from "../../../scripts/deploy/cvms/memberAddresses.ts";
import { planRotation, readRotation } from "../../../scripts/deploy/plan/appKeyRotation.ts";
import { readDeployment, writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries, readAllowlists } from "../../../scripts/deploymentState/membership.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { hashFile } from "../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { productionImages } from "../../../scripts/release/osImages.ts";
import { expectExit } from "../../support/expectExit.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import { changeResponses, intercept } from "./bed/intercept.ts";

const bed = await useDeployBed();
const firstMembers = ["node1", "node2", "node3"];

describe.each(["account", "timelock"] as const)("deploy --phala, whose owner is: %s", (owner) => {
  const delays = owner === "timelock" ? 1 : 0;

  test("creates a cluster, and a further run changes nothing", async () => {
    await bed.reset({ owner });
    expect(bed.listServing()).toEqual(firstMembers);
    expect(bed.world.hasFirstKey).toBe(true);
    const contract = await bed.readContract();
    const actualOwner = await membershipReader(bed.chain.rpc, contract).owner();
    expect(actualOwner === bed.operator).toBe(owner === "account");

    const again = await bed.deploy(["--json"]);
    expect(again).toMatchObject({ code: 0, changeCount: 0 });
    expect(again.text).not.toContain("Waiting for finality");
    const saved = (await readDeployment(bed.dir)) ?? expect.fail();
    expect([...listMemberAddresses(bed.dir, saved).keys()]).toEqual(firstMembers);
    expect(JSON.parse(again.stdout)).toMatchObject({ contract, verification: { verified: true } });
  });

  test("upgrades one member at a time, and then removes the old compose hash", async () => {
    await bed.reset({ owner });
    const oldHash = `0x${hashFile(bed.getCvm("node1").appCompose)}` as const;
    const runs = await bed.deployFully(["--release", "1.1.0"]);
    expect(runs).toHaveLength(1 + 2 * delays);
    for (const waiting of runs.slice(0, delays))
      expect(waiting).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("Waiting for the timelock"),
        changeCount: 0,
      });
    expect(runs[delays]?.code).toBe(0);
    expect(runs[delays]?.text).not.toMatch(/go back to|Removal from.*Waiting for finality/s);
    expect(bed.listServing()).toEqual(firstMembers);
    expect(bed.world.cvms.map(({ bootCount }) => bootCount)).toEqual([2, 2, 2]);
    expect(bed.world.outageCount).toBe(0);
    const query = { composeHashes: [oldHash], devices: [], osImages: [] };
    const allowed = await readAllowlists(bed.chain.rpc, await bed.readContract(), query);
    expect(allowed.composeHashes).not.toContain(oldHash);
  });

  test("replaces a lost member in one run", async () => {
    await bed.reset({ owner });
    await bed.deleteCvms([bed.getCvm("node2")]);
    const runs = await bed.deployFully(["--remove", "node2", "--members", "3"]);
    expect(runs).toHaveLength(1);
    // The operator would delete such a CVM.
    expect(runs[0]?.text).not.toContain("is not a member");
    expect(bed.listServing()).toEqual(["node1", "node3", "node4"]);
  });

  test("ends a removal only once the contract no longer counts that member", async () => {
    await bed.reset({ owner });
    await bed.deployFully(["--members", "6", "--share-machines"]);
    // The model removes one member whenever a command pauses.
    const runs = await bed.deployFully(
      "--remove node4 --remove node5 --remove node6 --no-wait".split(" "),
    );
    expect(runs.at(-1)?.text).toContain("3 of 3 members pass");
  });

  test("moves the members to a new OS image", async () => {
    await bed.reset({ owner });
    expect(await bed.deployFully(["--move-to-os-image", newerImage.hash])).toHaveLength(1 + delays);
    expect(bed.world.cvms.map(({ image }) => image)).toEqual([newerImage, newerImage, newerImage]);
    expect(bed.listServing()).toEqual(firstMembers);
    expect(bed.world.outageCount).toBe(0);
  });

  test("tries the backup, and recovers from the loss of all CVMs", async () => {
    await bed.reset({ owner });
    const file = await bed.backUp();
    await bed.deleteCvms();
    const runs = await bed.deployFully(["--recover", file]);
    expect(runs).toHaveLength(1 + delays);
    expect(runs[0]?.text).toContain("node4 can open the backup");
    expect(runs[0]?.text).not.toContain("WARNING");
    expect(bed.listServing()).toEqual(["node4", "node5", "node6"]);
  });
});

test("a run that fails writes a report", async () => {
  await bed.reset();
  await bed.deleteCvms([bed.getCvm("node2")]);
  const run = await bed.deploy();
  expect(run.code).toBe(1);
  expect(run.stderr).toContain("--remove node2 --members 3");
  expect(existsSync(join(bed.dir, "report.json"))).toBe(true);
});

test("a cluster on two machines needs --share-machines once, and keeps its old image for an app until that is removed", async () => {
  await bed.reset({ members: 0 });
  const { cvms } = bed.world;
  const [oldImage] = productionImages;
  const app = `${"a1".repeat(20)}/${"c0".repeat(32)}`;
  const creation = bed.listCreationArguments({ owner: "timelock" });
  const unshared = creation.filter((word) => word !== "--share-machines");
  expectExit(await bed.deploy([...unshared, "--dry-run"]), 2, "or --share-machines");
  const first = await bed.deploy(creation);
  expectExit(first, 0, "node1, node3 share the machine", "Backups are the protection");
  const contract = await bed.readContract();
  const grant = ["workload", app, "--role", "private", "--contract", contract];
  expectExit(await bed.run([...grant, "--unlocked", bed.operator, "--yes"]), 0);
  await bed.approve(first);
  expectExit(await bed.deploy(), 0);
  expectExit(await bed.deploy(["--members", "5", "--dry-run"]), 0, "node1, node3, node5 share");
  expectExit(await bed.deploy(["BACKUP_KEEP=3", "--dry-run"]), 0, app, "Their sidecars follow");

  await bed.approve(expectExit(await bed.deploy(["--move-to-os-image", newerImage.hash]), 1, app));
  expectExit(await bed.deploy(), 0, `--remove-os-image ${oldImage.hash}`);
  expectExit(await bed.deploy(["--remove", "node2", "--members", "3"]), 0);
  expect(cvms.map(({ image }) => image.hash)).toEqual(Array(4).fill(newerImage.hash));

  // As 0.5.0 left its folders.
  const saved = (await readDeployment(bed.dir)) ?? expect.fail();
  const { sharesMachines: _, ...hosting } = saved.hosting ?? expect.fail();
  await writeDeployment(bed.dir, { ...saved, hosting });
  const recovery = ["--recover", await bed.backUp()];
  await bed.deleteCvms(cvms.filter(({ machine }) => machine === cvms[0]?.machine));
  expect(await bed.deployFully(recovery)).toHaveLength(2);
  const listImages = async () =>
    (await listAllowedEntries(bed.chain.rpc, contract))?.osImages.toSorted();
  expect(await listImages()).toEqual([oldImage.hash, newerImage.hash]);

  const removal = ["--remove-os-image", oldImage.hash];
  await bed.approve(expectExit(await bed.deploy(removal), 0, "locks out", app));
  expectExit(await bed.deploy(removal), 0);
  expect(await listImages()).toEqual([newerImage.hash]);
});

test("no rotation of the app's key starts while a revoked member is still on the roster", async () => {
  await bed.reset();
  const to = await bed.readContract();
  const data = AbiFunction.encodeData(membershipAbi, "revoke", [2n]);
  await bed.chain.send({ from: bed.operator, to, data });
  expect(planRotation("start", await readRotation(bed.chain.rpc, to))).toEqual({
    refusals: ["node2 is leaving: wait until the leader has removed it"],
  });
});

/** The cloud no longer reports its machines' devices, so only the members' quotes show them. */
function hideDevices(): void {
  intercept(fetch, async (send, ...args) => {
    const response = await send(...args);
    if (!`${args[0]}`.includes("/api/v1/")) return response;
    const text = (await response.text()).replaceAll(/"device_id":"\w+"/g, '"device_id":null');
    return new Response(text || null, response);
  });
}

test("devices that the provider does not report are pinned once every new member has a quote", async () => {
  const start = { machines: 3, members: 3 };
  await bed.reset({ ...start, members: 0 });
  hideDevices();
  let hasQuotes = false;
  changeResponses("/attestation", () => (hasQuotes ? {} : { log: null }));
  bed.when("\nAdmission", () => (hasQuotes = true), 30_000);
  await bed.deployFully(bed.listCreationArguments(start));
  const devices = bed.world.cvms.map(({ machine }) => getDeviceId(machine));
  expect((await readDeployment(bed.dir))?.devices).toEqual(devices);
});

test("no member is admitted if the quotes show that several machines are the same device", async () => {
  const start = { machines: 3, members: 3 };
  await bed.reset({ ...start, members: 0 });
  hideDevices();
  changeResponses("/attestation", () => ({ pck: { deviceId: "d1".repeat(32) } }));
  expectExit(await bed.deploy(bed.listCreationArguments(start)), 2, "are the same device");
  expect(bed.listServing()).toEqual([]);
});

test("a contract with known devices gets no member on a machine whose device is unknown", async () => {
  await bed.reset({ machines: 4 });
  hideDevices();
  await bed.expectRefusal(["--members", "4"], "does not report its own");
});
