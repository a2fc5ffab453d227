/** `deploy --recover` with a provider and by hand: copies of the folder, changes of mind, and other owners. */

import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { fileNames, writeDeployment } from "../../../../scripts/deploymentState/deployment.ts";
import { expectExit } from "../../../support/expectExit.ts";
import { useDeployBed } from "../bed/deployBed.ts";
import { copyFolder, restoreFolder } from "../bed/process.ts";
import { getMemberName, toCvms } from "../bed/world.ts";
import { operateByHand } from "./byHand.ts";

const bed = await useDeployBed();
const { deployByHand, readSaved, loseClusterWithoutProvider, recover } = operateByHand(bed);

test("an old copy of the folder recovers the cluster, and is the only one that works afterwards", async () => {
  await bed.reset({ members: 1 });
  const earlier = ["--recover", await bed.backUp("yesterday.backup")];
  const older = copyFolder(bed.dir);
  await bed.deployFully(["--members", "2"]);
  const newer = copyFolder(bed.dir);
  const recovery = ["--recover", await bed.backUp()];
  await bed.deleteCvms([bed.getCvm("node1")]);
  restoreFolder(bed.dir, older);
  expectExit(await bed.deploy([...recovery, "--dry-run"]), 0, "--last-signed");

  await bed.deploy([...earlier, "--members", "1"], { text: "all memberships: done" });
  expect(await bed.countRecoveries()).toBe(1);
  expectExit(await bed.deploy(), 2, "recovery 1 is not finished");
  expectExit(await bed.deploy([...recovery, "--dry-run"]), 0, "was begun with another backup");
  expect((await bed.deploy([...earlier, "--dry-run"])).text).not.toContain("another backup");
  const texts = ["has the CVM", "can open", "memberships: done", ": done", "Admission", ": done"];
  for (const text of [...texts, "get the backup"])
    expectExit(await bed.deploy(recovery, { text }), null);
  expectExit(await deployByHand("SUSPECT_AFTER_MS=3000"), 0);
  expectExit(await bed.deploy(recovery, { text: "Restored" }), null);
  const appCompose = readFileSync(join(bed.dir, fileNames.appCompose), "utf8");
  expect(bed.getCvm("node4").appCompose).toBe(appCompose);
  expectExit(await bed.deploy(recovery), 0);
  expect(bed.world.cvms.map(getMemberName)).toEqual(["node2", "node3", "node4"]);
  expectExit(await bed.deploy(earlier), 2, "--recovery-number 3");

  await bed.deleteCvms(bed.world.cvms.slice(0, 2));
  await bed.deployFully(["--release", "1.1.0"]);
  await bed.deployFully(["--members", "2"]);
  await bed.deployFully(["--remove", "node4", "--members", "2"]);
  expect(bed.listServing()).toEqual(["node5", "node6"]);

  restoreFolder(bed.dir, newer);
  expectExit(await bed.deploy(recovery), 2, "an older copy");
  expectExit(await bed.deploy(), 1, "this folder is from before it");
  expect(await bed.countRecoveries()).toBe(2);
});

test("by hand, a declaration can be given up, changed, and scheduled again after its expiry", async () => {
  const { earlier, file, lost } = await loseClusterWithoutProvider("timelock");
  expectExit(await deployByHand("--recover", earlier), 1);
  expectExit(await deployByHand(), 2, "To give it up");
  renameSync(join(bed.dir, fileNames.beforeRecovery), join(bed.dir, fileNames.deployment));
  expectExit(await deployByHand(), 0, "No transactions are needed");
  await bed.approve(await deployByHand("--recover", earlier));
  const { stderr } = expectExit(await deployByHand("--recover", file), 1, "with another backup");
  const id = /cancel\((\w+)\)/.exec(stderr)?.[1] as `0x${string}`;
  await bed.chain.send({
    from: bed.multisig,
    to: (await readSaved()).contracts.timelock ?? expect.fail(),
    data: AbiFunction.encodeData(AbiFunction.from("function cancel(bytes32)"), [id]),
  });
  await bed.approve(await deployByHand("--recover", file));
  expectExit(await deployByHand("--recover", file), 0, "--member node2=", "dstack-cluster restore");

  (await toCvms(bed.world).create({ ...lost, name: "node2" })).start();
  const { wallet } = bed.getCvm("node2").identity;
  expectExit(await deployByHand("--recover", file, "--member", `node2=${wallet}`), 0);
  bed.world.restoredRecovery = 1;
  expectExit(await deployByHand(), 0, "No transactions are needed");
  expectExit(await deployByHand("--recover", file), 0, "Nothing was changed");

  await bed.deleteCvms();
  await bed.approve(await deployByHand("--recover", earlier));
  await bed.pass(30 * 86_400);
  await bed.approve(expectExit(await deployByHand("--recover", earlier), 1, "this is a new one"));
  expectExit(await deployByHand("--recover", earlier), 0);
  expect(await bed.countRecoveries()).toBe(2);
});

test("by hand, the printed calls declare a recovery for another account, but not for another cluster", async () => {
  const { file } = await loseClusterWithoutProvider("account");
  const saved = await readSaved();
  await bed.handOver(bed.multisig);
  await recover(file, 1, /^ +call +(.*)$/gm);

  await writeDeployment(bed.dir, { ...saved, contract: null });
  expectExit(await deployByHand(), 0);
  expectExit(await deployByHand("--recover", file), 1, "another cluster");
});
