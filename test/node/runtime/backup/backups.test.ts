import { buffer } from "node:stream/consumers";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { createEncrypter } from "../../../../node/src/runtime/backup/encrypt.ts";
import { loadBuiltIn, noExternalSystems } from "../../../../node/src/services/load.ts";
import { readLastBackup } from "../../../../node/src/stateMachine/backup/lastBackup.ts";
import { secretKey } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { createBackupCluster, toFile } from "../../../support/backupCluster.ts";
import { base64 } from "../../http/etcd/client.ts";

const secretPut = { key: base64("a"), value: base64("a secret value") };

test("a backup has the state at its start, although keys are overwritten and compacted meanwhile", async () => {
  const [old, next] = [createBackupCluster(), createBackupCluster()];
  await old.ask("kv/put", secretPut);
  const expected = old.list("data");
  const { certificates } = old.nodeState.member?.signing ?? expect.fail();
  const { newest } = certificates;
  certificates.newest = async () => {
    const certificate = await newest();
    for (const value of ["1", "2"]) await old.ask("kv/put", { ...secretPut, value: base64(value) });
    await old.ask("kv/compaction", { revision: "4" });
    return certificate;
  };
  await next.restore(await old.backUp());
  expect(next.list("data").slice(0, 1)).toEqual(expected);
  expect(old.leader.freeCompacted()).toBe(true);
  expect(old.leader.store().data.lastDroppedRevision).toBe(3);
});

test("a backup waits for a checkpoint that has all acknowledged writes", async () => {
  const cluster = createBackupCluster();
  const { certificates } = cluster.nodeState.member?.signing ?? expect.fail();
  const { newest } = certificates;
  const outdated = [await newest()];
  await cluster.ask("kv/put", secretPut);
  certificates.newest = async () => outdated.pop() ?? (await newest());
  const { header, close } = await cluster.backups.open();
  close();
  expect(header.revision).toBe(2);
});

test("a backup names the uploaded files that it lacks because their service is off", async () => {
  const services = [...(await loadBuiltIn(noExternalSystems, ["content"]))];
  // The stand-in is added afterwards, so that it does not guard these keys.
  const standIn = services.splice(0).slice(-1);
  const { ask, backups } = createBackupCluster({ services });
  for (const [name, expiresMs] of [
    ["kept", 2 ** 50],
    ["expired", 0],
  ] as const) {
    const key = base64(`dstack-cluster/content/files/${name}`);
    await ask("kv/put", { key, value: base64(JSON.stringify({ expiresMs })) });
  }
  services.push(...standIn);
  const backup = await backups.open();
  await buffer(backup.chunks).finally(backup.close);
  expect(backup.summarize()).toMatchObject({ files: 0, missingFiles: ["kept"] });
});

test("each recipient can open a backup, and nobody else", async () => {
  const identities = await Promise.all([1, 2, 3].map(generateIdentity));
  const recipients = await Promise.all(identities.slice(0, 2).map(identityToRecipient));
  const old = createBackupCluster({ recipients });
  await old.ask("kv/put", secretPut);
  const bytes = await old.readBackup();
  expect(bytes.includes("a secret value")).toBe(false);
  const restore = async (identity = "") =>
    createBackupCluster().restore(await toFile(bytes), { identity: await toFile(identity) });
  for (const identity of identities.slice(0, 2))
    expect((await restore(identity)).isFinished).toBe(true);
  await expect(restore(identities[2])).rejects.toThrow("opens the backup");
});

test("a member with real quotes writes no backup without recipients", async () => {
  const { nodeState, backups } = createBackupCluster();
  Object.assign(nodeState, { attestationRoot: "intel" });
  await expect(backups.open()).rejects.toThrow("BACKUP_RECIPIENTS");
});

test("a recipient with a typing mistake is refused", async () => {
  const recipient = await identityToRecipient(await generateIdentity());
  const mistyped = recipient.replace(/.$/, (last) => (last === "q" ? "p" : "q"));
  await expect(createEncrypter([mistyped])).rejects.toThrow("BACKUP_RECIPIENTS: expected");
});

test("only root gets a backup, and it lacks the secret that signs tokens", async () => {
  const { ask, app, read, readBackup } = createBackupCluster();
  for (const name of ["root", "ada"]) await ask("auth/user/add", { name, password: name });
  await ask("auth/user/grant", { user: "root", role: "root" });
  await ask("auth/enable", {});
  async function requestAs(name: string | null, method: string, path: string) {
    const { token = "" } =
      name === null ? {} : await ask("auth/authenticate", { name, password: name });
    const body = JSON.stringify({ time: 1, revision: 1, bytes: 1 });
    const response = await app.request(path, {
      method,
      body,
      headers: { authorization: String(token) },
    });
    await response.arrayBuffer();
    return response.status;
  }
  for (const [method, path] of [
    ["POST", "/@cluster/backup"],
    ["PUT", "/@cluster/backup/last"],
  ] as const) {
    const statuses = [null, "ada", "root"].map((name) => requestAs(name, method, path));
    expect(await Promise.all(statuses)).toEqual([401, 403, 200]);
  }
  const secret = read((_store, _moment, lookup) => lookup(secretKey)) ?? expect.fail();
  expect((await readBackup()).includes(secret, 0, "latin1")).toBe(false);
});

test("a member writes two backups at a time, and an abandoned download makes room", async () => {
  const { app } = createBackupCluster();
  const request = async () => await app.request("/@cluster/backup", { method: "POST" });
  const [first, second] = [await request(), await request()];
  expect((await request()).status).toBe(503);
  await first.body?.cancel();
  const third = await request();
  expect(third.status).toBe(200);
  await Promise.all([second.body?.cancel(), third.body?.cancel()]);
});

test("the last backup is the newest one, and its time is never in the future", async () => {
  const { backups, read } = createBackupCluster();
  const readTime = () => read((_store, _moment, lookup) => readLastBackup(lookup)?.time);
  for (const [time, expected] of [
    [500, 500],
    [400, 500],
    [9e12, 1_000],
  ] as const) {
    await backups.record({ time, revision: 1, bytes: 1, location: null });
    expect(readTime()).toBe(expected);
  }
});
