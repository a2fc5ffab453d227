import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { withSource } from "../../../../scripts/operations/backup/openSource.ts";
import { readSaved } from "../../../../scripts/operations/store/file.ts";
import { toFile } from "../../../support/backupCluster.ts";

const restore = (file: string) => withSource({ file }, async () => undefined);
const savedKeys = '{"format":"dstack-cluster store, version 1","revision":"1"}\n{"keys":0}\n';

test.each([
  ["gzip -dc", gzipSync("")],
  ["zstd -dc", Buffer.from("28b52ffd2400", "hex")],
  ["xz -dc", Buffer.from("fd377a585a000004", "hex")],
  ["bzip2 -dc", "BZh91AY&SY"],
  ["lz4 -dc", Buffer.from("04224d186440", "hex")],
  ["unzip -p", "PK\x03\x04\x14"],
  // The archive begins with the name of its first file, which may look like another format.
  ["tar -xOf", `${"dstack-cluster backup today".padEnd(257, "\0")}ustar`],
  ["age -d -i KEY", "-----BEGIN AGE ENCRYPTED FILE-----\n"],
  ["gpg -d", "-----BEGIN PGP MESSAGE-----\n"],
  ["gpg -d", Buffer.from("8c0d04090302", "hex")],
  ["gpg -d", Buffer.from("85018c03aabb", "hex")],
  ["gpg -d", Buffer.from("845e03aabbcc", "hex")],
])("both commands name a file that needs `%s`", async (unpacker, content) => {
  const file = await toFile(content);
  await expect(restore(file)).rejects.toThrow(`${unpacker} FILE | dstack-cluster restore -`);
  await expect(readSaved(file)).rejects.toThrow(
    `${unpacker} FILE | dstack-cluster store restore -`,
  );
});

test("each command names the other one for its files", async () => {
  for (const content of [savedKeys, Buffer.from(`\ufeff${savedKeys}`, "utf16le")])
    await expect(restore(await toFile(content))).rejects.toThrow(
      "run `dstack-cluster store restore FILE`",
    );
  const [backup, encrypted] = [
    await toFile("dstack-cluster backup 1\n"),
    await toFile("age-encryption.org/v1\n"),
  ];
  await expect(readSaved(backup)).rejects.toThrow("run `dstack-cluster restore FILE`");
  await expect(readSaved(encrypted)).rejects.toThrow("`dstack-cluster restore FILE -i KEY`");
});
