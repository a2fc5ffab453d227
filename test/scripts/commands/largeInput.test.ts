/** Input of any size is refused after a bounded part of it has been read. /dev/zero never ends. */
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { expect, test } from "vitest";
import { loadOrCreateKey } from "../../../scripts/lib/key.ts";
import { parseComposeYaml } from "../../../scripts/release/composeYaml.ts";
import { readSaved } from "../../../scripts/store/file.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { runCommand } from "../run.ts";

const mebibyte = 1_048_576;
const tooLarge = "it is too large; expected at most 16 MiB";

/** @param bytes the file is filled up to this size with zeros, which take no room on the disk */
function createFile(start: string, bytes = start.length): string {
  const file = join(temporaryFolder(), "input");
  writeFileSync(file, start);
  truncateSync(file, bytes);
  return file;
}

const createEndlessHeader = () => createFile("age-encryption.org/v1\n", 1_500 * mebibyte);

test.each([
  ["compose-hash", "/dev/zero"],
  ["receipt", "/dev/zero"],
])("%s refuses a file that never ends", async (...args) => {
  expect(await runCommand(args)).toMatchObject({
    code: 2,
    complaint: expect.stringContaining(`/dev/zero: ${tooLarge}`),
  });
});

test.each([[["password"]], [["compose-hash", "-"]], [["receipt", "-"]]])(
  "%s refuses standard input past the limit",
  async (args) => {
    expect(await runCommand(args, Buffer.alloc(16 * mebibyte + 1, "a"))).toMatchObject({
      code: 2,
      complaint: expect.stringContaining(tooLarge),
    });
  },
);

test("backup --check refuses an identity file that never ends", async () => {
  const args = ["backup", "--check", createEndlessHeader(), "-i", "/dev/zero"];
  expect((await runCommand(args)).complaint).toContain(`--identity /dev/zero: ${tooLarge}`);
});

test("backup --check refuses an age header that never ends", async () => {
  const identity = createFile(await generateIdentity());
  const args = ["backup", "--check", createEndlessHeader(), "-i", identity];
  expect((await runCommand(args)).complaint).toContain("its header has no end");
});

test("a key file that never ends is refused", async () => {
  await expect(loadOrCreateKey("/dev/zero")).rejects.toThrow(`--key /dev/zero: ${tooLarge}`);
});

test("saved keys are refused at a line that never ends", async () => {
  await expect(readSaved(createFile('{"key": "', 1_500 * mebibyte))).rejects.toThrow(
    "line 1: it is too large; expected at most 64 MiB",
  );
});

test("the YAML of further services is refused before it is parsed", () => {
  expect(() => parseComposeYaml("- a\n".repeat(mebibyte))).toThrow("expected at most 1 MiB");
});
