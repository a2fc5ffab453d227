/**
 * The code of 0.5.0 wrote the data directory `released/d88a4d09` and its backup, without consensus. They have the records
 * of cluster version 7: a grant, an erasure, a drop, a share, a protected service and a queued call. One put follows the
 * snapshot.
 *
 * The code of 0.6.0 wrote `released/9a5cc60b` and its backup in the same way. An app put `config/a` at revision 2 and
 * `jobs/1` at 3, and deleted the latter at 4. The store was compacted to 6, and recorded an anchor and an OS image.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findBudgetWaitMs } from "../../node/src/stateMachine/anchorBudgets.ts";
import { createLookup } from "../../node/src/stateMachine/etcd/rights.ts";
import { readOsRegisters } from "../../node/src/stateMachine/osRegisters.ts";
import { readDropRecord } from "../../node/src/stateMachine/owners/dropRecord.ts";
import { readGrantRecord } from "../../node/src/stateMachine/private/grants.ts";
import { resumeWatch } from "../../node/src/stateMachine/private/resumeWatch.ts";
import { prefixInterval, toBytes } from "../../node/src/store/bytes.ts";
import { listErasures } from "../../node/src/store/erasures.ts";
import { finish } from "../../node/src/store/steps.ts";
import { declareBackup, recoverFrom } from "../support/declaredRecovery.ts";
import { openDiskMember, runSteps } from "../support/diskMember.ts";
import { temporaryFolder } from "../support/folders.ts";
import { app, appOwner, below, prefix } from "../support/privateState.ts";
import { createTenants } from "./stateMachine/owners/tenants.ts";

const grants = [{ appId: "a".repeat(40), composeHash: "1".repeat(64), block: 7 }];
const droppedApp = `apps/${"b".repeat(40)}` as const;
const image = { osImageHash: "05", isPinned: true };
const registers = { MRTD: ["0a"], RTMR1: ["01"], RTMR2: ["02"] };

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

test("a data directory of 0.6.0 opens with the same state hash, and with its records", async () => {
  const directory = temporaryFolder();
  cpSync(join(import.meta.dirname, "released/9a5cc60b"), directory, { recursive: true });
  const { machine, lines, close } = await openDiskMember(directory);
  onTestFinished(close);
  expect(lines).toEqual([]);
  await runSteps(machine.buildTree());
  expect(Buffer.from(await runSteps(machine.hash()), "latin1").toString("hex")).toBe(
    "b1188fc036e765c92d803062bf11e5c27a0d737eba23479be524ef6d90effe1b",
  );
  const [store, moment] = [machine.store(), machine.committed()];
  const lookup = createLookup(store, moment.system);
  expect(readOsRegisters(lookup, image)).toEqual(registers);
  expect(findBudgetWaitMs(lookup, appOwner, 1, 1_000)).toBe(86_400_000);
  const resumes = (folder: string) => {
    const interval = prefixInterval(toBytes(prefix + folder));
    return finish(resumeWatch(store, moment, { interval, start: 4, wantsPuts: true })) !== null;
  };
  expect(["config/", "jobs/"].filter(resumes)).toEqual(["config/"]);
});

test("a cluster recovers from a backup of 0.6.0, with its private state and OS images", async () => {
  const file = join(import.meta.dirname, "released/backup-2/9a5cc60b.backup");
  const declared = await declareBackup(file);
  const cluster = createTenants({ recovery: () => declared });
  await recoverFrom(cluster, file);
  expect(await cluster.ask("kv/range", below(prefix), app)).toMatchObject({
    kvs: [{ value: btoa("kept") }],
  });
  expect(cluster.read((_store, _moment, lookup) => readOsRegisters(lookup, image))).toEqual(
    registers,
  );
});
