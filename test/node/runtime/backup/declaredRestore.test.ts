import { expect, test } from "vitest";
import { restoredKey } from "../../../../node/src/stateMachine/backup/finishRestore.ts";
import {
  type KnownRecovery,
  maySignCheckpoint,
  recoveryBump,
} from "../../../../node/src/stateMachine/backup/recovery.ts";
import { rootKey } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import type { BackupSource } from "../../../../scripts/backup/backupFile.ts";
import type { BackupCluster, BackupClusterOptions } from "../../../support/backupCluster.ts";
import { declareBackup, recoverFrom } from "../../../support/declaredRecovery.ts";
import {
  app,
  below,
  createPrivateCluster,
  listPrivate,
  plantMarks,
  prefix,
  put,
} from "../../../support/privateState.ts";

const closed = "declared a recovery";
const otherHash = `0x${"ab".repeat(32)}`;

async function loseCluster(options: BackupClusterOptions = {}) {
  const old = createPrivateCluster(options);
  await plantMarks(old);
  await old.ask("kv/put", put("colour", "red"));
  const file = await old.backUp();
  return { old, file, declared: await declareBackup(file) };
}

/** Its quotes count as real, so an ordinary restore would need `ALLOW_RESTORE`. */
function createNewCluster(declared: KnownRecovery, options: BackupClusterOptions = {}) {
  const cluster = createPrivateCluster({ ...options, recovery: () => declared });
  Object.assign(cluster.nodeState, { attestationRoot: "intel" });
  return cluster;
}

async function expectClosed(cluster: BackupCluster): Promise<void> {
  await expect(cluster.ask("kv/range", below("colour"))).rejects.toThrow(closed);
  await expect(cluster.ask("kv/range", below(prefix), app)).rejects.toThrow(closed);
  await expect(cluster.ask("lease/leases", {})).rejects.toThrow(closed);
  for (const service of ["etcd/put", "etcd/auth-secret", "service/vault"]) {
    const request = { caller: "root", idempotencyKey: null, service, command: "" };
    const { length } = cluster.log;
    expect(() => cluster.commit(request)).toThrow();
    expect(cluster.log).toHaveLength(length);
  }
  expect(maySign(cluster, cluster.log.length)).toBe(false);
}

function maySign({ read }: BackupCluster, index: number): boolean {
  return read((_store, _moment, lookup) => maySignCheckpoint(lookup, index));
}

test("new members are closed until they have restored the declared backup, also across a restart", async () => {
  const { old, file, declared } = await loseCluster();
  const first = createNewCluster(declared);
  await expectClosed(first);
  await recoverFrom(first, file, { mayFinish: async () => false });
  await expectClosed(first);

  const next = createNewCluster(declared, { log: first.log });
  expect(await recoverFrom(next, file)).toMatchObject({ isFinished: true, renumbered: 0 });
  expect(next.list("data").filter(({ key }) => key !== restoredKey)).toEqual(old.list("data"));
  expect(finish(next.follower.hash())).toBe(finish(next.leader.hash()));
  const record = next.list("data").find(({ key }) => key === restoredKey);
  expect(JSON.parse(record?.value ?? "")).toMatchObject({ recovery: 1 });
  expect([maySign(next, first.log.length), maySign(next, next.log.length)]).toEqual([false, true]);
});

test("a completed recovery cannot be run again", async () => {
  const { file, declared } = await loseCluster();
  const next = createNewCluster(declared);
  await recoverFrom(next, file);
  await next.ask("kv/put", put(`${prefix}attempts`, "3"), app);
  const before = next.list("data");
  expect(await recoverFrom(next, file, { startsOver: true })).toMatchObject({ wasFinished: true });
  expect(next.list("data")).toEqual(before);
});

test("the recovery needs no login, and root has the backup's password", async () => {
  const old = createPrivateCluster();
  await old.ask("auth/user/add", { name: "root", options: { no_password: true } });
  const file = await old.backUp();
  const next = createNewCluster(await declareBackup(file), { rootPassword: "outdated" });
  await recoverFrom(next, file);
  const readRoot = ({ read }: BackupCluster) => read((_store, _moment, lookup) => lookup(rootKey));
  expect(readRoot(next)).toBe(readRoot(old));
});

test("another backup, and an ordinary restore of the declared one, are refused", async () => {
  const { old, file, declared } = await loseCluster();
  await old.ask("kv/put", put("colour", "blue"));
  const next = createNewCluster(declared, { allowsRestore: true });
  await expect(recoverFrom(next, await old.backUp())).rejects.toThrow("restores only what");
  await expect(next.restore(file)).rejects.toThrow("restores only what");
  await expectClosed(next);
});

test.for<[string, (declared: KnownRecovery) => Partial<KnownRecovery>]>([
  ["time", ({ backupTimeMs }) => ({ backupTimeMs: backupTimeMs + 1 })],
  ["revision", ({ revision }) => ({ revision: revision + 1 })],
  ["index", ({ checkpoint }) => ({ checkpoint: { ...checkpoint, index: 1_000 } })],
  ["log", ({ checkpoint }) => ({ checkpoint: { ...checkpoint, beginning: otherHash } })],
  ["log root", ({ checkpoint }) => ({ checkpoint: { ...checkpoint, logRoot: otherHash } })],
])("a declaration with a false %s restores nothing", async ([, falsify]) => {
  const { file, declared } = await loseCluster();
  const next = createNewCluster({ ...declared, ...falsify(declared) });
  await expect(recoverFrom(next, file)).rejects.toThrow("no member has endorsed");
});

test("a state that another key has endorsed is refused, even a former key or a standby's", async () => {
  const { old, file, declared } = await loseCluster({ appKeys: ["first"] });
  const privateSigners = [(await old.privateSeal.readKeys()).signer];
  const next = createNewCluster(declared, { appKeys: ["second", "first"], privateSigners });
  await expect(recoverFrom(next, file)).rejects.toThrow("another key has endorsed");
});

test("changed records are refused, and the recovery can start over until the switch", async () => {
  const { old, file, declared } = await loseCluster();
  const change = (source: BackupSource): BackupSource => ({
    ...source,
    async *readItems() {
      for await (const items of source.readItems()) {
        yield items.map((item) =>
          item.kind === "record" && item.record.key === "colour"
            ? { ...item, record: { ...item.record, value: toBytes("blue") } }
            : item,
        );
      }
    },
  });
  const next = createNewCluster(declared);
  await expect(recoverFrom(next, file, { change })).rejects.toThrow("damaged or forged");
  await recoverFrom(next, file, { startsOver: true, mayFinish: async () => false });
  await expect(recoverFrom(next, file, { startsOver: true })).rejects.toThrow("cannot start over");
  await recoverFrom(next, file);
  expect(listPrivate(next)).toEqual(listPrivate(old));
});

test("a false number of items from another reader of the backup does not block the recovery", async () => {
  const { file, declared } = await loseCluster();
  const next = createNewCluster(declared);
  const change = (source: BackupSource): BackupSource => ({
    ...source,
    request: { ...source.request, itemCount: source.request.itemCount + 5 },
    counts: { ...source.counts, files: 5 },
  });
  await expect(recoverFrom(next, file, { change })).rejects.toThrow("stuck");
  expect(await recoverFrom(next, file)).toMatchObject({ isFinished: true });
});

test("the number of keys without a value must be the declared one", async () => {
  const { file, declared } = await loseCluster();
  const next = createNewCluster({ ...declared, lostKeys: 1 });
  await expect(recoverFrom(next, file)).rejects.toThrow("keys without a value");
});

test("an old member closes and keeps its data, and opens if the chain takes the declaration back", async () => {
  let known: KnownRecovery | null = null;
  const { old, file, declared } = await loseCluster({ recovery: () => known });
  const before = old.list("data");
  known = { ...declared, isJoined: false };
  await expectClosed(old);
  await expect(recoverFrom(old, file)).rejects.toThrow("that the recovery has ended");
  expect(old.list("data")).toEqual(before);
  known = null;
  await old.ask("kv/put", put("colour", "blue"));
});

test("a member stays closed if its leader has restored another state than its own view names", async () => {
  const { file, declared } = await loseCluster();
  const leader = createNewCluster(declared);
  await recoverFrom(leader, file);
  const checkpoint = { ...declared.checkpoint, stateHash: otherHash };
  await expectClosed(createNewCluster({ ...declared, checkpoint }, { log: leader.log }));
});

test("revisions rise with each recovery, whichever backup it goes back to", async () => {
  const files = [(await loseCluster()).file];
  for (const [position, source] of [0, 1, 0, 2].entries()) {
    const file = files[source] ?? "";
    const declared = await declareBackup(file, position + 1);
    const next = createPrivateCluster({ recovery: () => declared });
    const { revision } = await recoverFrom(next, file);
    expect(Math.floor(revision / recoveryBump)).toBe(declared.number);
    files.push(await next.backUp());
  }
});

test("the first endorsed backup can be recovered", async () => {
  const file = "test/node/released/backup-2/endorsed.backup";
  const next = createNewCluster(await declareBackup(file));
  await recoverFrom(next, file);
  expect(listPrivate(next)).toHaveLength(3);
});
