/** Whole runs of `deploy --phala`, one for each thing that an operator wants from it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { hashFile } from "../../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { readAllowlists } from "../../../../scripts/operations/deploy/membership.ts";
import { useDeployBed } from "./bed/deployBed.ts";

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
    expect(JSON.parse(again.stdout)).toMatchObject({ contract, verification: { verified: true } });
  });

  test("upgrades one member at a time, and then removes the old compose hash", async () => {
    await bed.reset({ owner });
    const oldHash = `0x${hashFile(bed.getCvm("node1").appCompose)}` as const;
    expect(await bed.deployFully(["--release", "1.1.0"])).toHaveLength(1 + 2 * delays);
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
    expect(await bed.deployFully(["--remove", "node2", "--members", "3"])).toHaveLength(1);
    expect(bed.listServing()).toEqual(["node1", "node3", "node4"]);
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
