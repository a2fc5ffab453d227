/** `deploy` begins no rolling upgrade while a member runs a release before 0.7.0, or if it would lock an app out. */
import { expect, test } from "vitest";
import { useDeployBed } from "./bed/deployBed.ts";
import { resetWithHolders } from "./bed/holders.ts";

const bed = await useDeployBed();
const members = ["node1", "node2", "node3"];
const upgrade = ["--release", "1.1.0+core"];
const wayThatWorks = "first upgrade all members to 0.7.0 with the commands of 0.7.0";

/** It holds until the member restarts. */
function setVersion(version: string, ...names: readonly string[]): void {
  for (const name of names) bed.world.oldVersions.set(`${bed.getCvm(name).node?.bootKey}`, version);
}

test.each(["account", "timelock"] as const)(
  "an upgrade by the %s is refused before any transaction, and names the members and the way",
  async (owner) => {
    await bed.reset({ owner });
    setVersion("0.6.0", "node1", "node3");
    await bed.expectRefusal(upgrade, "node1 and node3 run a release before 0.7.0", wayThatWorks);
  },
);

test("a deployment by hand gets no transaction for the new release", async () => {
  await bed.reset();
  setVersion("0.2.0", ...members);
  const files = ["--dir", bed.dir, "--record", bed.record];
  const run = await bed.run(["deploy", ...files, "--unlocked", bed.operator, "--yes", ...upgrade]);
  expect(run.stderr).toContain(wayThatWorks);
  expect(run).toMatchObject({ code: 1, changeCount: 0 });
});

test("an old member of another holder stops the upgrade too", async () => {
  await resetWithHolders(bed, {}, 1);
  setVersion("0.6.0", "bob1");
  await bed.expectRefusal(upgrade, "bob1 runs a release before 0.7.0");
});

test("a run that restarts no member is not refused", async () => {
  await bed.reset();
  setVersion("0.6.0", ...members);
  await bed.deployFully();
  expect(bed.listServing()).toEqual(members);
});

test.each(["0.7.0", "0.10.0"])("members of %s restart one by one", async (version) => {
  await bed.reset();
  setVersion(version, ...members);
  const [run] = await bed.deployFully(upgrade);
  expect(run?.stdout.match(/is healthy again/g)).toHaveLength(3);
  expect(bed.world.outageCount).toBe(0);
});

test("old members that are all stopped start with the new release", async () => {
  await bed.reset();
  setVersion("0.6.0", ...members);
  const oldFile = bed.getCvm("node1").appCompose;
  const boots = bed.world.cvms.map(({ bootCount }) => bootCount);
  for (const name of members) bed.getCvm(name).stop();
  await bed.deployFully(upgrade);
  expect(bed.listServing()).toEqual(members);
  expect(bed.world.cvms.map(({ appCompose }) => appCompose)).not.toContain(oldFile);
  // No member has booted with the old file in between.
  expect(bed.world.cvms.map(({ bootCount }) => bootCount - 1)).toEqual(boots);
});

test("a single old member is upgraded, because it has no peers", async () => {
  await bed.reset({ members: 1 });
  setVersion("0.6.0", "node1");
  const [run] = await bed.deployFully(upgrade);
  expect(run?.stdout).toContain("node1 restarts");
});

const appId = "a1".repeat(20);

function reportApp(isRefused: boolean): void {
  const place = { instanceId: "", deviceId: "", osImageHash: null };
  bed.world.osMismatches.push({
    appId,
    ...place,
    result: "different",
    registers: ["MRTD"],
    isRefused,
  });
}

test("an upgrade that would lock out an app is refused, until APP_OS_MISMATCH is set", async () => {
  await bed.reset();
  reportApp(false);
  const { stderr } = await bed.expectRefusal(upgrade, "run the app on a member's machine");
  expect(stderr.match(new RegExp(`would lock out the app ${appId}`, "g"))).toHaveLength(1);
  const files = ["--dir", bed.dir, "--record", bed.record];
  const byHand = await bed.run([
    "deploy",
    ...files,
    "--unlocked",
    bed.operator,
    "--yes",
    ...upgrade,
  ]);
  expect(byHand).toMatchObject({ code: 1, changeCount: 0, stderr: expect.stringContaining(appId) });
  await bed.deployFully([...upgrade, "APP_OS_MISMATCH=refuse"]);
});

test("an app that the members refuse already stops no upgrade", async () => {
  await bed.reset();
  reportApp(true);
  const [run] = await bed.deployFully(upgrade);
  expect(run?.stdout.match(/is healthy again/g)).toHaveLength(3);
});
