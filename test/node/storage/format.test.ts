import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { firstEntries, openTestJournal, promised, snapshotAt, writeJournal } from "./sample.ts";

test.for([
  ["promises", 3],
  ["snapshot", 3],
  ["00000001.segment", 3],
  ["promises", 5],
  ["snapshot", 6],
  ["00000001.segment", 6],
] as const)(
  "%s of another format version, %i, is refused, and no file is changed",
  async ([name, version]) => {
    const entries = firstEntries(3);
    const directory = await writeJournal(entries);
    const { journal } = await openTestJournal(directory);
    await journal.write([{ kind: "promise", promised: promised(1) }]);
    const snapshot = snapshotAt(entries[1] ?? expect.fail());
    await journal.write([{ kind: "snapshot", snapshot, keepAfter: 0 }]);
    await journal.close();
    const path = join(directory, name);
    const bytes = readFileSync(path);
    bytes.writeUInt32BE(version, 8);
    bytes.writeUInt32BE(crc32(bytes.subarray(0, 12)), 12);
    writeFileSync(path, bytes);
    writeFileSync(join(directory, "spare.segment"), "a leftover, too");
    const before = readdirSync(directory);

    const [supported, versionSupported] =
      name === "promises" ? ["version 4", 4] : ["versions 4 and 5", 5];
    await expect(openTestJournal(directory)).rejects.toMatchObject({
      message: expect.stringContaining(
        `${path} has format version ${version}, and this release supports ${supported} only: `,
      ),
      fault: { code: "storage.versionUnknown", version, versionSupported },
    });
    expect(readdirSync(directory)).toEqual(before);
    expect(readFileSync(path)).toEqual(bytes);
  },
);

test("files that do not belong to the journal are left alone", async () => {
  const entries = firstEntries(3);
  const directory = await writeJournal(entries);
  const strange = ["notes.txt", "1.segment", "00000001.segment.damaged", "000000002.segment"];
  for (const name of strange)
    copyFileSync(join(directory, "00000001.segment"), join(directory, name));

  const { journal, lines } = await openTestJournal(directory);
  expect(journal.recovered.entries).toEqual(entries);
  expect(lines).toEqual([]);
  for (const name of strange) expect(readdirSync(directory)).toContain(name);
});
