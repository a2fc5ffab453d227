/** Whole runs of `deploy --phala` that are killed, or that fail half way, and the runs after them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { membershipReader } from "../../../scripts/contracts/membership.ts";
import { readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries } from "../../../scripts/deploymentState/membership.ts";
import { readTokenNames } from "../../../scripts/lib/memberNames.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { productionImages } from "../../../scripts/release/osImages.ts";
import { isCoreRun } from "../../levels/levels.ts";
import { expectExit } from "../../support/expectExit.ts";
import { withLateForgery } from "../../support/lateForgery.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import { copyFolder, restoreFolder } from "./bed/process.ts";
import { getMemberName } from "./bed/world.ts";

const bed = await useDeployBed();
const [oldImage] = productionImages;
const upgrade = ["--release", "1.1.0"];
const replacement = ["--remove", "node2", "--members", "3"];
const afterFirstRestart = { text: "is healthy again" };

/** Kills the command after each change, and starts it again until it ends by itself. */
async function deployWithKills(args: readonly string[]) {
  const { cvms, transactions } = bed.world;
  const countEffects = () => cvms.reduce((sum, cvm) => sum + cvm.bootCount, transactions.length);
  for (let killCount = 0, change = 1; killCount < 50; killCount += 1) {
    const before = countEffects();
    const run = await bed.deploy(args, { change, when: "after" });
    if (run.code !== null) return { ...run, killCount };
    // A request that costs nothing may be repeated, so the next run must get past it.
    if (countEffects() === before) change += 1;
  }
  throw new Error("the command repeats a step each time");
}

function expectNothingTwice(cvmCount: number): void {
  const calls = bed.world.transactions.map(({ to, data }) => `${to} ${data}`);
  expect(calls).toEqual([...new Set(calls)]);
  expect(bed.world.created).toHaveLength(cvmCount);
}

// The property test has kills at random places in every run.
if (!isCoreRun) {
  test("a deployment, an upgrade and a replacement go on where they were killed, and pay for nothing twice", async () => {
    await bed.reset({ machines: 6, members: 0 });
    const { cvms, transactions } = bed.world;
    const creation = bed.listCreationArguments({ machines: 6 });
    const { plan } = JSON.parse((await bed.deploy([...creation, "--dry-run", "--json"])).stdout);
    expect(expectExit(await deployWithKills(creation), 0).killCount).toBeGreaterThan(10);
    expect(transactions).toHaveLength(plan.transactions.length);
    expect(bed.world.hasFirstKey).toBe(true);
    expectNothingTwice(3);

    const bootCounts = cvms.map(({ bootCount }) => bootCount);
    const upgraded = expectExit(await deployWithKills([...upgrade, "--json"]), 0);
    expect(JSON.parse(upgraded.stdout).release).toBe("1.1.0+core");
    expect(bed.world.outageCount).toBe(0);
    expect(cvms.map(({ bootCount }) => bootCount - 1)).toEqual(bootCounts);
    // One allows the new hash, and one removes the old.
    expect(transactions).toHaveLength(plan.transactions.length + 2);

    const lost = bed.getCvm("node2");
    lost.stop();
    expectExit(
      await deployWithKills(replacement),
      0,
      `The CVM ${lost.id} on prod3 is not a member.`,
    );
    expectNothingTwice(4);
    expect(bed.listServing()).toEqual(["node1", "node3", "node4"]);
  });

  test("a recovery under a timelock goes on where it was killed, although two of five old members return", async () => {
    await bed.reset({ machines: 6, members: 5, owner: "timelock" });
    const recovery = ["--recover", await bed.backUp(), "--members", "3"];
    const returning = bed.world.cvms.slice(0, 2);
    for (const cvm of returning) cvm.stop();
    await bed.deleteCvms(bed.world.cvms.slice(2));
    await bed.approve(expectExit(await deployWithKills(recovery), 1, "Waiting for the timelock"));
    expect(await bed.countRecoveries()).toBe(0);
    expectExit(await bed.deploy(recovery, { text: ": done, for" }), null);
    expect(await bed.countRecoveries()).toBe(1);

    for (const cvm of returning) cvm.start();
    const killed = await deployWithKills(recovery);
    expectExit(killed, 0, ...returning.map(({ id }) => `The CVM ${id} on`));
    expect(killed.killCount).toBeGreaterThan(3);
    expect(await bed.countRecoveries()).toBe(1);
    expect(bed.listServing()).toEqual(["node6", "node7", "node8"]);
    expectNothingTwice(8);

    await bed.approve(
      expectExit(await bed.deploy(["--members", "4"]), 1, "Waiting for the timelock"),
    );
    expectExit(await bed.deploy(), 0);
    expect(bed.listServing()).toContain("node9");
  });
}

test("a folder stops asking for a new contract as soon as it is mined, and its CVM boots only once", async () => {
  await bed.reset({ members: 0 });
  const creation = bed.listCreationArguments({ members: 1 });
  expectExit(await bed.deploy(creation, { text: "Waiting for finality" }), null);
  expect(await readDeployment(bed.dir)).not.toHaveProperty("creation");
  await bed.deployFully(creation);
  expect(bed.getCvm("node1").bootCount).toBe(1);
});

test("a member that is lost during an upgrade can be replaced, and no name or token is used twice", async () => {
  await bed.reset();
  expectExit(await bed.deploy(upgrade, afterFirstRestart), null);
  const upgraded = readFileSync(join(bed.dir, "app-compose.json"), "utf8");
  const lost = bed.world.cvms.findLast((cvm) => cvm.appCompose !== upgraded) ?? expect.fail();
  lost.stop();
  await bed.deployFully(["--remove", getMemberName(lost), "--members", "3"]);

  await bed.deployFully(["--remove", "node4"]);
  await bed.deployFully(["--members", "3"]);
  expect(bed.listServing()).toContain("node5");
  const contract = await bed.readContract();
  const { wallet } = bed.getCvm("node5").identity;
  const { tokenId } = await membershipReader(bed.chain.rpc, contract).node(wallet);
  expect((await readTokenNames(bed.chain.rpc, contract, [tokenId])).get(tokenId)).toBe("node5");
});

test("a lagging KMS is waited for, and a member joins an upgrade that no CVM has yet", async () => {
  await bed.reset({ members: 0 });
  const { conditions, dishonesty } = bed.world;
  Object.assign(conditions, { cvmCountMax: 3, kmsLagMs: 20_000 });
  await bed.deployFully(bed.listCreationArguments({ members: 2 }));
  conditions.kmsLagMs = 0;

  expectExit(await withLateForgery(dishonesty, () => bed.deploy(upgrade)), 1, "is not signed");
  const grown = expectExit(await bed.deploy(["--members", "3", "--json"]), 0);
  expect(JSON.parse(grown.stdout).release).toBe("1.1.0+core");
  expect(bed.listServing()).toEqual(["node1", "node2", "node3"]);
});

test("after its image is delisted, a lost member is replaced, and a later run finishes the move to the new image", async () => {
  await bed.reset({ machines: 6 });
  const { conditions, cvms } = bed.world;
  const oldCopy = copyFolder(bed.dir);
  conditions.listedImages.delete(oldImage.name);
  const lost = bed.getCvm("node2");
  await bed.deleteCvms([lost]);
  const survivors = cvms.map(({ id, bootCount }) => ({ id, bootCount: bootCount + 1 }));
  const moveTo = (hash: string) => [...replacement, "--move-to-os-image", hash];
  await bed.expectRefusal(replacement, "pass --move-to-os-image");
  await bed.expectRefusal(moveTo(`0x${"91".repeat(32)}`), "does not offer node3 the OS image");

  expectExit(await bed.deploy(moveTo(newerImage.hash), afterFirstRestart), null);
  expect(expectExit(await bed.deploy(), 0).text).not.toContain(oldImage.name);
  expect(cvms.map(({ image }) => image.hash)).toEqual(Array(3).fill(newerImage.hash));
  expect(cvms.slice(0, 2)).toMatchObject(survivors);
  expect(bed.getCvm("node4").machine).not.toBe(lost.machine);
  expect(bed.world.outageCount).toBe(0);

  const allowed = await listAllowedEntries(bed.chain.rpc, await bed.readContract());
  expect(allowed?.osImages).toEqual([newerImage.hash]);
  expect(await readDeployment(bed.dir)).not.toHaveProperty("formerOsImages");
  const { plan } = JSON.parse((await bed.deploy(["--dry-run", "--json"])).stdout);
  expect(plan).toMatchObject({ transactions: [], create: [], restart: [] });
  restoreFolder(bed.dir, oldCopy);
  expect((await bed.deploy()).stderr).toMatch(
    /node2 was removed from the cluster.*no longer allows this folder's OS image/s,
  );
});
