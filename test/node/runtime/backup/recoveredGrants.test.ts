import { expect, test } from "vitest";
import { readGrantRecord } from "../../../../node/src/stateMachine/private/grants.ts";
import type { BackupCluster } from "../../../support/backupCluster.ts";
import { declareBackup, recoverFrom } from "../../../support/declaredRecovery.ts";
import { createPrivateCluster, plantMarks } from "../../../support/privateState.ts";

async function readAfterRecovery(old: BackupCluster) {
  const file = await old.backUp();
  const declared = await declareBackup(file);
  const next = createPrivateCluster({ recovery: () => declared });
  await recoverFrom(next, file);
  return next.read(readGrantRecord);
}

test("after a recovery, private state counts as imported only if it did before", async () => {
  const original = createPrivateCluster();
  await plantMarks(original);
  expect((await readAfterRecovery(original)).isRestored).toBe(false);
  const copy = createPrivateCluster();
  await copy.restore(await original.backUp());
  expect((await readAfterRecovery(copy)).isRestored).toBe(true);
});
