/**
 * The code of 0.5.0 wrote the data directory `released/d88a4d09` and its backup, without consensus. They have the records
 * of cluster version 7: a grant, an erasure, a drop, a share, a protected service and a queued call. One put follows the
 * snapshot.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createLookup } from "../../node/src/stateMachine/etcd/rights.ts";
import { readDropRecord } from "../../node/src/stateMachine/owners/dropRecord.ts";
import { readGrantRecord } from "../../node/src/stateMachine/private/grants.ts";
import { listErasures } from "../../node/src/store/erasures.ts";
import { declareBackup, recoverFrom } from "../support/declaredRecovery.ts";
import { openDiskMember, runSteps } from "../support/diskMember.ts";
import { temporaryFolder } from "../support/folders.ts";
import { app, appOwner, below, prefix } from "../support/privateState.ts";
import { createTenants } from "./stateMachine/owners/tenants.ts";

const grants = [{ appId: "a".repeat(40), composeHash: "1".repeat(64), block: 7 }];
const droppedApp = `apps/${"b".repeat(40)}` as const;

test("a data directory of 0.5.0 opens with the same state hash, and with its records", async () => {
  const directory = temporaryFolder();
  cpSync(join(import.meta.dirname, "released/d88a4d09"), directory, { recursive: true });
  const { machine, lines, close } = await openDiskMember(directory);
  onTestFinished(close);
  expect(lines).toEqual([]);
  await runSteps(machine.buildTree());
  expect(Buffer.from(await runSteps(machine.hash()), "latin1").toString("hex")).toBe(
    "3c20e1545469caf4accc89dcb16563c7e797c79c17f0f277ad52e434588395d5",
  );
  const [store, moment] = [machine.store(), machine.committed()];
  expect(readGrantRecord(store, moment).grants).toMatchObject(grants);
  expect(listErasures(store, moment).size).toBe(2);
  expect(readDropRecord(createLookup(store, moment.system), droppedApp).count).toBe(1);
});

test("a cluster recovers from a backup of 0.5.0, with its private state, grants and shares", async () => {
  const file = join(import.meta.dirname, "released/backup-2/d88a4d09.backup");
  const declared = await declareBackup(file);
  const cluster = createTenants({ recovery: () => declared });
  await recoverFrom(cluster, file);
  expect(await cluster.ask("kv/range", below(prefix), app)).toMatchObject({
    kvs: [{ value: btoa("later") }, { value: btoa("kept") }],
  });
  expect(cluster.read(readGrantRecord).grants).toMatchObject(grants);
  expect(cluster.report().find(({ owner }) => owner === appOwner)?.limit).toBe(100_000);
  cluster.runQueued();
  const open = (name: string, pin: string) =>
    JSON.parse(cluster.call("POST /pins/:name/open", { pin }, { name }).body).secret;
  expect([open("ada", "1"), open("bob", "2")]).toEqual(["stored", "queued"]);
});
