import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Etcd } from "../../../scripts/store/etcd.ts";
import { copyOnDemand, copyStream } from "../../../scripts/store/input.ts";
import { restoreKeys } from "../../../scripts/store/restore.ts";
import { readStart } from "../../../scripts/store/restoreFormats.ts";
import { temporaryFolder } from "../../support/folders.ts";

const chunks = Array.from({ length: 5 }, () => randomBytes(1_001));

function useTemporaryFolder(folder: string): void {
  vi.stubEnv("TMPDIR", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
}

test.each(
  [0, 2_500, 10_000].flatMap((bytes) => [
    [bytes, copyStream] as const,
    [bytes, copyOnDemand] as const,
  ]),
)(
  "a pipe can be read twice and at any position with %i bytes of memory, and leaves no file (%o)",
  async (memoryBytesMax, copy) => {
    const folder = temporaryFolder();
    useTemporaryFolder(folder);
    const input = await copy(Readable.from(chunks), memoryBytesMax);
    expect(await buffer(input.read())).toEqual(Buffer.concat(chunks));
    expect(await buffer(input.read())).toEqual(Buffer.concat(chunks));
    for (const position of [0, 1_999, 2_002, 2_019, 4_990]) {
      const expected = Buffer.concat(chunks).subarray(position, position + 100);
      expect(input.readAt(position, 100)).toEqual(expected);
    }
    expect(readdirSync(folder)).toEqual([]);
    await input[Symbol.asyncDispose]();
  },
);

test("a pipe that does not fit into memory is refused if no temporary file can be written", async () => {
  useTemporaryFolder(join(temporaryFolder(), "missing"));
  await expect(copyStream(Readable.from(chunks), 2_500)).rejects.toThrow("set TMPDIR");
});

test("only the start of an endless pipe is copied, if only its start is read", async () => {
  useTemporaryFolder(join(temporaryFolder(), "missing"));
  const pipe = new Readable({
    read() {
      this.push(Buffer.alloc(65_536, "a"));
    },
  });
  const input = copyOnDemand(pipe);
  expect(await readStart(input)).toMatch(/^a+$/);
  await input[Symbol.asyncDispose]();
  expect(pipe.destroyed).toBe(true);
});

test("a restore reads no more than one transaction's keys ahead", async () => {
  let [read, put, aheadMax] = [0, 0, 0];
  const keys = {
    length: 1_000,
    *[Symbol.iterator]() {
      for (read = 1; read <= 1_000; read += 1) yield { key: btoa(`${read}`), value: "" };
    },
  };
  const etcd: Etcd = {
    async request(_, body) {
      aheadMax = Math.max(aheadMax, read - put);
      put += (body as { readonly compare?: readonly object[] }).compare?.length ?? 0;
      return { succeeded: true };
    },
    increment: async () => undefined,
    call: () => Promise.reject(new Error("not used")),
    stream: () => Promise.reject(new Error("not used")),
    close: () => undefined,
  };
  expect(await restoreKeys(etcd, keys, "overwrite")).toMatchObject({ put: 1_000 });
  expect(aheadMax).toBe(129);
});
