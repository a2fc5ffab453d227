import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { withSource } from "../../../scripts/backup/openSource.ts";
import { readSaved } from "../../../scripts/store/file.ts";
import { toFile } from "../../support/backupCluster.ts";

const restore = (file: string) => withSource({ file }, async () => undefined);
const savedKeys = '{"format":"dstack-cluster store, version 1","revision":"1"}\n{"keys":0}\n';

test("both commands refuse a compressed file, and say what they expect", async () => {
  const file = await toFile(gzipSync(savedKeys));
  await expect(restore(file)).rejects.toThrow("Unpack a compressed file first");
  await expect(readSaved(file)).rejects.toThrow(`${file}: it is not UTF-8 text`);
});

test.each([savedKeys, `\ufeff${savedKeys}`])(
  "saved keys in UTF-16 are refused: %#",
  async (text) => {
    const file = await toFile(Buffer.from(text, "utf16le"));
    await expect(readSaved(file)).rejects.toThrow(new RegExp(`^${RegExp.escape(file)}: .*UTF-8`));
  },
);

test("each command names the other one for its files", async () => {
  await expect(restore(await toFile(savedKeys))).rejects.toThrow("`dstack-cluster store restore`");
  const [backup, encrypted] = [
    await toFile("dstack-cluster backup 1\n"),
    await toFile("age-encryption.org/v1\n"),
  ];
  await expect(readSaved(backup)).rejects.toThrow("run `dstack-cluster restore FILE`");
  await expect(readSaved(encrypted)).rejects.toThrow("`dstack-cluster restore FILE`");
});
