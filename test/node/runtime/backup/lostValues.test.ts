import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import {
  readIncompleteBackup,
  readLastBackup,
} from "../../../../node/src/stateMachine/backup/lastBackup.ts";
import type { BackupSource } from "../../../../scripts/backup/backupFile.ts";
import { downloadBackup } from "../../../../scripts/backup/download.ts";
import { withSource } from "../../../../scripts/backup/openSource.ts";
import type { Etcd } from "../../../../scripts/store/etcd.ts";
import { createBackupCluster } from "../../../support/backupCluster.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { createLosableValues } from "../../../support/losableValues.ts";
import { base64 } from "../../http/etcd/client.ts";

async function setUp(keys: readonly string[], lost: readonly string[]) {
  const disk = createLosableValues();
  const cluster = createBackupCluster({ values: disk.values });
  for (const key of keys) await cluster.ask("kv/put", { key: base64(key), value: base64(key) });
  for (const key of lost) disk.lostKeys.add(key);
  return { ...disk, cluster };
}

const check = (file: string) => withSource({ file }, async (source) => source as BackupSource);

test("a backup with lost values matches the signed state, names them, and restores the rest", async () => {
  const { cluster } = await setUp(["a", "b\x1b", "c"], ["b\x1b"]);
  const file = await cluster.backUp();
  expect(await check(file)).toMatchObject({
    lostKeys: ["b\x1b"],
    counts: { keys: 2 },
    notes: [expect.stringContaining('"b\\u001b"')],
  });
  const next = createBackupCluster();
  await next.restore(file);
  expect(
    next
      .list("data")
      .slice(0, 2)
      .map(({ value }) => value),
  ).toEqual(["a", "c"]);
});

test("lost values are requested in batches, and again by the next backup", async () => {
  const keys = Array.from({ length: 300 }, (_, index) => `key${index}`);
  const { cluster, counts, lostKeys } = await setUp(keys, keys);
  expect((await check(await cluster.backUp())).lostKeys).toEqual(keys);
  expect(counts.loads).toBe(1);
  lostKeys.clear();
  expect((await check(await cluster.backUp())).lostKeys).toEqual([]);
});

test("a lost value ends the backup of a caller that does not accept it", async () => {
  const { cluster } = await setUp(["a"], ["a"]);
  await expect(buffer((await cluster.backups.open()).chunks)).rejects.toThrow("is damaged");
});

test("a value whose file was deleted under a slow backup does not count as lost", async () => {
  const { cluster, file } = await setUp(["a"], ["a"]);
  file.isDeleted = true;
  await expect(cluster.readBackup()).rejects.toThrow("the value written at revision");
});

test("a backup that lists a row of a service as lost is refused", async () => {
  const { cluster } = await setUp(["dstack-cluster/flags/a"], ["dstack-cluster/flags/a"]);
  await expect(check(await cluster.backUp())).rejects.toThrow("a record is invalid");
});

test("a download names the lost keys, and never becomes the last complete backup", async () => {
  const { cluster } = await setUp(["a", "b"], ["b"]);
  const stream: Etcd["stream"] = async (path, read) =>
    read((await cluster.app.request(path, { method: "POST" })).body ?? expect.fail(), "url");
  const etcd = { ...cluster.connect(), stream } as Etcd;
  const summary = await downloadBackup(etcd, join(temporaryFolder(), "backup"));
  expect(summary).toMatchObject({ keys: 1, lostValues: 1, lostKeys: ["b"] });
  cluster.read((_store, _moment, lookup) => {
    expect(readLastBackup(lookup)).toBe(null);
    expect(readIncompleteBackup(lookup)?.lacks).toEqual({ values: 1, files: 0 });
  });
});
