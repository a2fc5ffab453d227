/** The owner's `deploy` while other holders run members. */
import { expect, test } from "vitest";
import { listAllowedEntries } from "../../../scripts/deploymentState/membership.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { readMultisigCall } from "./bed/advice.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import {
  getHolderDevice,
  holderNames,
  resetWithHolders,
  startHolderMember,
  updateHolderMember,
} from "./bed/holders.ts";

const bed = await useDeployBed();
const upgrade = ["--release", "1.1.0"];
const allFive = [...holderNames, "node1", "node2"];

async function countAllowed(list: "composeHashes" | "osImages"): Promise<number | undefined> {
  return (await listAllowedEntries(bed.chain.rpc, await bed.readContract()))?.[list].length;
}

async function deploy(args: readonly string[] = []): Promise<string> {
  return (await bed.deployFully(args)).at(-1)?.text ?? "";
}

test("no member of four restarts while a holder's is down", async () => {
  await resetWithHolders(bed, {}, 1);
  bed.getCvm("bob1").stop();
  const run = await bed.deploy(upgrade);
  expect(run.stderr).toMatch(/only once bob1 .* `dstack-cluster join`/);
  expect(run.waitedMs).toBeLessThan(120_000);
  expect(bed.listServing()).toEqual(["node1", "node2", "node3"]);
});

test.each(["account", "timelock"] as const)(
  "an upgrade by the %s names who is behind, and the old hash goes once nobody runs it",
  async (owner) => {
    await resetWithHolders(bed, { members: 2, owner }, 3);
    const text = await deploy(upgrade);
    expect(text).toContain("5: 2 of this folder, and 3 of other holders");
    expect(text).toMatch(/behind: bob1, bob2, carol\..*\n.* join --vmm/);
    expect(text).not.toContain("no longer allow");
    await updateHolderMember(bed, "bob1");
    await updateHolderMember(bed, "bob2");
    const { behind } = JSON.parse((await bed.deploy(["--json"])).stdout);
    expect(behind).toMatchObject([{ name: "carol", command: expect.stringContaining("join") }]);
    expect(await countAllowed("composeHashes")).toBe(2);

    await updateHolderMember(bed, "carol");
    expect(await deploy()).not.toContain("behind");
    expect(await countAllowed("composeHashes")).toBe(1);
    expect(bed.listServing()).toEqual(allFive);
  },
);

test("a silent holder of five members gets a warning, and keeps the old hash", async () => {
  await resetWithHolders(bed, { members: 2 }, 3);
  bed.getCvm("carol").stop();
  await deploy(upgrade);
  for (const name of ["bob1", "bob2"]) await updateHolderMember(bed, name);
  const text = await deploy();
  expect(text).toContain("behind: carol (does not respond)");
  expect(text).toContain("warning: carol fails verification");
  expect(await countAllowed("composeHashes")).toBe(2);
  await deploy(["--prune"]);
  expect(await countAllowed("composeHashes")).toBe(1);
});

test("--prune evicts those who are behind, but only if a healthy quorum remains", async () => {
  await resetWithHolders(bed, { members: 2 }, 3);
  await bed.expectRefusal([...upgrade, "--prune"], "--prune would evict bob1, bob2, carol");
  await deploy(upgrade);
  await updateHolderMember(bed, "carol");
  bed.getCvm("carol").stop();
  await bed.expectRefusal(["--prune"], "the 2 healthy members that stay are not a quorum of 5");
  await updateHolderMember(bed, "carol");
  await deploy(["--prune"]);
  expect(bed.listServing()).toEqual(["carol", "node1", "node2"]);
  expect(bed.world.outageCount).toBe(0);
});

test("while a holder is behind, members change, and the next upgrade removes the hash in between", async () => {
  await resetWithHolders(bed, {}, 1);
  await deploy(upgrade);
  await deploy(["--remove", "node1", "--members", "4"]);
  expect(await deploy(["BACKUP_KEEP=30"])).toContain("behind: bob1");
  expect(await countAllowed("composeHashes")).toBe(2);
  expect(bed.listServing()).toEqual(["bob1", "node2", "node3", "node4", "node5"]);
});

test("the old OS image stays while a holder runs it", async () => {
  await resetWithHolders(bed, {}, 1);
  expect(await deploy(["--move-to-os-image", newerImage.hash])).toContain("behind: bob1");
  expect(await countAllowed("osImages")).toBe(2);
  const { stderr } = await bed.deploy(["--remove-os-image", bed.getCvm("bob1").image.hash]);
  expect(stderr).toMatch(/bob1 would be removed .* evict it with --prune/);
  await updateHolderMember(bed, "bob1");
  await deploy();
  expect(await countAllowed("osImages")).toBe(1);
});

function invite(name: string): readonly string[] {
  return ["--invite", `${name}=${bed.chain.accounts[3]},${getHolderDevice(name)}`];
}

test("two members may share a machine if three holders are invited", async () => {
  const start = { machines: 1, members: 2 };
  await bed.reset({ ...start, members: 0 });
  const args = bed.listCreationArguments(start).filter((word) => word !== "--share-machines");
  await bed.expectRefusal([...args, ...invite("bob1")], "2 of 3 members would run on prod1");
  const text = await deploy([...args, ...holderNames.flatMap(invite)]);
  expect(text).not.toMatch(/share the (?:machine|gateway)/);
});

test("revoking the seat of a holder who is down lets the upgrade go on", async () => {
  await bed.reset({ machines: 6 });
  await deploy(invite("bob1"));
  (await startHolderMember(bed, "bob1", 4n)).stop();
  expect((await bed.deploy(upgrade)).stderr).toContain("revoke the seat with --remove bob1");
  await deploy([...upgrade, "--remove", "bob1"]);
  expect(await countAllowed("composeHashes")).toBe(1);
  expect(bed.world.outageCount).toBe(0);
});

const replaceBoth = ["--remove", "node1", "--remove", "node2", "--members", "2"];

test("the owner replaces both its members of five in one run, without a delay", async () => {
  await resetWithHolders(bed, { members: 2, owner: "timelock" }, 3);
  await bed.deleteCvms([bed.getCvm("node1"), bed.getCvm("node2")]);
  expect((await bed.deploy()).stderr).toContain(`replace them with ${replaceBoth.join(" ")}`);
  const run = await bed.deploy(replaceBoth);
  expect([run.code, readMultisigCall(run)], run.text).toEqual([0, null]);
  expect(bed.listServing()).toEqual([...holderNames, "node3", "node4"]);
});

test("a holder's return comes before a recovery, if it would restore the quorum", async () => {
  await resetWithHolders(bed, { members: 2 }, 3);
  await bed.deleteCvms([bed.getCvm("node1")]);
  for (const name of ["bob1", "bob2"]) bed.getCvm(name).stop();
  const args = ["--remove", "node1", "--members", "2"];
  await bed.expectRefusal(args, "first have the holders of bob1, bob2 bring them back");
});
