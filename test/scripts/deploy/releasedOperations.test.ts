/** The real code of the last release deploys a cluster, and has an operation scheduled. This version goes on without another delay. */
import { dirname } from "node:path";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { readNamedTokens } from "../../../scripts/contracts/namedTokens.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { hashFile } from "../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import { expectExit } from "../../support/expectExit.ts";
import { sharedFolder } from "../../support/folders.ts";
import { hasLastRelease, unpackLastRelease } from "../../support/lastRelease.ts";
import { isWaitingForTimelock, readErrors, readMultisigCall } from "./bed/advice.ts";
import { delaySeconds, useDeployBed } from "./bed/deployBed.ts";

const folder = sharedFolder();
const bed = await useDeployBed();
const bob = bed.chain.accounts[5] ?? expect.unreachable();
const invitation = ["--invite", `bob=${bob},${getDeviceId("b1")}`];

describe.skipIf(!hasLastRelease)("an operation that the last release has scheduled", () => {
  let release = "";
  beforeAll(async () => {
    release = await unpackLastRelease(folder, ["tsconfig.json", "compose"]);
    // The members begin with that release's compose file.
    const { recordPlaceholderRelease } = await import(
      `${release}/scripts/operations/deploy/rehearse.ts`
    );
    for (const version of ["1.0.0+core", "1.1.0+core"])
      await recordPlaceholderRelease(dirname(bed.record), version);
  });
  beforeEach(async () => {
    await bed.useProgram(release);
    await bed.reset({ owner: "timelock", machines: 6 });
  });

  test("an upgrade goes on", async () => {
    const oldHash = hashFile(bed.getCvm("node1").appCompose);
    const args = ["--release", "1.1.0"];
    await scheduleWithRelease(args);
    await finishAfterDelay(args);
    expect(bed.listServing()).toEqual(["node1", "node2", "node3"]);
    expect(bed.world.cvms.map(({ appCompose }) => hashFile(appCompose))).not.toContain(oldHash);
  });

  test("a growth goes on", async () => {
    await scheduleWithRelease(["--members", "5"]);
    await finishAfterDelay(["--members", "5"]);
    expect(bed.listServing()).toHaveLength(5);
  });

  test.each([[[]], [["prod3"]]])("a recovery goes on, with the full machines %j", async (full) => {
    const args = ["--recover", await bed.backUp()];
    await bed.deleteCvms();
    expect(await scheduleWithRelease(args)).toMatch(/node\d +prod3/);
    for (const machine of full) bed.world.conditions.fullMachines.add(machine);
    await finishAfterDelay(args);
    expect(bed.listServing()).toEqual(["node4", "node5", "node6"]);
  });

  test("a recovery with an invited holder goes on", async () => {
    await bed.deployFully(invitation);
    const args = ["--recover", await bed.backUp()];
    await scheduleWithRelease(args);
    await finishAfterDelay(args);
    expect(await listTokenNames()).toContain("bob");
  });

  test("no holder's code delays a new recovery of that release's contract, or the runs after it", async () => {
    await bed.deployFully(invitation);
    await bed.useProgram(".");
    const args = ["--recover", await bed.backUp()];
    await bed.deleteCvms();
    await bed.approve(await bed.deploy(args));
    await bed.refuseTokens(bob);
    expectExit(await bed.deploy(args), 0, "The token bob is minted after the recovery");
    expect(bed.listServing()).toEqual(["node4", "node5", "node6"]);
    expectExit(await bed.deploy(), 0, "accepts no ERC-721 tokens");
    await bed.chain.rpc.call("anvil_setCode", [bob, "0x"]);
    expect(await bed.deployFully()).toHaveLength(2);
    expect(await listTokenNames()).toContain("bob");
  });

  test("a recovery's call that the multisig has yet to send stays the same", async () => {
    const args = ["--recover", await bed.backUp()];
    await bed.deleteCvms();
    const call = readMultisigCall(await bed.deploy(args)) ?? expect.fail("expected a call");
    await bed.useProgram(".");
    expect(readMultisigCall(await bed.deploy(args))).toEqual(call);
  });
});

async function listTokenNames(): Promise<readonly string[]> {
  return (await readNamedTokens(bed.chain.rpc, await bed.readContract())).map(({ name }) => name);
}

/** @returns what the release has printed */
async function scheduleWithRelease(args: readonly string[]): Promise<string> {
  const run = await bed.deploy(args);
  expect(isWaitingForTimelock(run), run.text).toBe(true);
  await bed.schedule(run);
  return run.text;
}

async function finishAfterDelay(args: readonly string[]): Promise<void> {
  await bed.useProgram(".");
  const early = await bed.deploy(args);
  expect(readErrors(early)).toEqual([]);
  expect(isWaitingForTimelock(early), early.text).toBe(true);
  expect(readMultisigCall(early), early.text).toBeNull();
  await bed.pass(delaySeconds);
  const late = await bed.deploy(args);
  expect(late.code, late.text).toBe(0);
}
