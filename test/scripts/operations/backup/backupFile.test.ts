import { hash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { encodeFrame, frameKinds, magic } from "../../../../node/src/runtime/backup/format.ts";
import type { BackupSource } from "../../../../scripts/operations/backup/backupFile.ts";
import { withSource } from "../../../../scripts/operations/backup/openSource.ts";
import { checkSigners } from "../../../../scripts/operations/backup/signers.ts";
import { toSavedRoster } from "../../../../scripts/operations/receipts/roster.ts";
import { base64 } from "../../../node/http/etcd/client.ts";
import { createBackupCluster, toFile } from "../../../support/backupCluster.ts";
import { addressForSlot, cluster, genesis } from "../../../support/signedCheckpoints.ts";

async function makeBackup(recipients: readonly string[] = []): Promise<Buffer> {
  const old = createBackupCluster({ recipients });
  await old.ask("auth/role/add", { name: "reader" });
  for (const key of ["one", "two"])
    await old.ask("kv/put", { key: base64(key), value: base64("100") });
  return await old.readBackup();
}

const open = async (bytes: Uint8Array) =>
  withSource({ file: await toFile(bytes) }, async (source) => source as BackupSource);

describe.each(["a plain", "an encrypted"])("%s backup", (kind) => {
  async function setUp() {
    const key = await generateIdentity();
    const bytes = await makeBackup(kind === "a plain" ? [] : [await identityToRecipient(key)]);
    const [file, identity, next] = [await toFile(""), await toFile(key), createBackupCluster()];
    async function expectRefusal(damaged: Uint8Array): Promise<void> {
      await writeFile(file, damaged);
      await expect(next.restore(file, { identity })).rejects.toThrow(/damaged|is empty|expected/);
      expect(next.log).toHaveLength(1);
    }
    return { bytes, expectRefusal };
  }

  test("with one flipped bit is refused before anything is written", async () => {
    const { bytes, expectRefusal } = await setUp();
    const flip = fc.asyncProperty(fc.nat(bytes.length * 8 - 1), (bit) =>
      expectRefusal(
        bytes.map((byte, index) => (index === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)),
      ),
    );
    await fc.assert(flip, { numRuns: 200 });
  });

  test("that is cut off, or has bytes after its end, is refused", async () => {
    const { bytes, expectRefusal } = await setUp();
    const cut = fc.asyncProperty(fc.nat(bytes.length - 1), (end) =>
      expectRefusal(bytes.subarray(0, end)),
    );
    await fc.assert(cut, { numRuns: 30, examples: [[bytes.length - 37]] });
    await expectRefusal(Buffer.concat([bytes, Buffer.from("\n")]));
  });
});

describe("a backup that was changed, and has a matching checksum", () => {
  type Frames = [kind: (typeof frameKinds)[number], content: string][];

  function rewrite(bytes: Buffer, change: (frames: Frames) => Frames): Buffer {
    const frames: Frames = [];
    for (let offset = magic.length; offset < bytes.length; ) {
      const end = offset + 5 + bytes.readUInt32BE(offset + 1);
      frames.push([
        frameKinds[bytes.readUInt8(offset)] ?? "end",
        bytes.toString("latin1", offset + 5, end),
      ]);
      offset = end;
    }
    const encoded = change(frames.slice(0, -1)).map(([kind, content]) =>
      encodeFrame(frameKinds, kind, Buffer.from(content, "latin1")),
    );
    const content = Buffer.concat([Buffer.from(magic), ...encoded]);
    return Buffer.concat([
      content,
      encodeFrame(frameKinds, "end", hash("sha256", content, "buffer")),
    ]);
  }

  const replace = (from: string, to: string) => (frames: Frames) =>
    frames.map(([kind, content]): Frames[number] => [kind, content.replace(from, to)]);

  test.each<[string, (frames: Frames) => Frames, string]>([
    ["another value", replace("\x03100", "\x03900"), "not those that the members signed"],
    [
      "another revision",
      replace('"revision":3', '"revision":4'),
      "not those that the members signed",
    ],
    [
      "no roles",
      (frames) => frames.filter(([kind]) => kind !== "system"),
      "not those that the members signed",
    ],
    [
      "a forged record before the true one",
      (frames) =>
        frames.flatMap(
          (frame): Frames =>
            frame[0] === "system" ? [...replace("[]", "{}")([frame]), frame] : [frame],
        ),
      "a key twice",
    ],
    [
      "withheld roles",
      (frames) => frames.map(([kind, content]) => [kind === "system" ? "withheld" : kind, content]),
      "a record is invalid",
    ],
    [
      "a file that the state does not list",
      (frames) => [...frames, ["file", "bafkreia"]],
      "is not the one that the state lists",
    ],
  ])("is refused if it has %s", async (_, change, problem) => {
    const bytes = await makeBackup();
    expect(rewrite(bytes, (frames) => frames)).toEqual(bytes);
    await expect(open(rewrite(bytes, change))).rejects.toThrow(problem);
  });
});

test("a file that changes after its check is not restored", async () => {
  const file = await toFile(await makeBackup());
  const restoring = withSource({ file }, async (source) => {
    await writeFile(file, await makeBackup());
    return await source.readItems()[Symbol.asyncIterator]().next();
  });
  await expect(restoring).rejects.toThrow("it changed while it was read");
});

test.each([
  ["its signers", [0, 1, 2], [genesis], []],
  ["its signers, after a cold start", [0, 1, 2], [genesis, "02".repeat(32)], []],
  ["other members", [1, 3, 4], [genesis], ["quorum"]],
  ["another genesis", [0, 1, 2], ["02".repeat(32)], ["beginning"]],
])("a backup is checked against a contract with %s", async (_, slots, beginnings, failures) => {
  const roster = toSavedRoster({
    ...cluster,
    block: { number: 9, hash: "0x" },
    mandate: 2,
    beginnings: beginnings.map((beginning) => `0x${beginning}` as const),
    members: slots.map((slot) => ({
      slot,
      wallet: `0x${addressForSlot(slot).slice(2)}` as const,
      revoked: false,
    })),
  });
  const { holds, steps } = await checkSigners((await open(await makeBackup())).header, roster);
  expect(steps.filter(({ result }) => result === "failed").map(({ step }) => step)).toEqual(
    failures,
  );
  expect(holds).toBe(failures.length === 0);
});

test("a backup of format 1 that a real cluster wrote still opens", async () => {
  const folder = join(import.meta.dirname, "../../../node/released/backup-1");
  const options = { file: join(folder, "backup.age"), identity: join(folder, "identity.txt") };
  const counts = await withSource(options, async (source) => source.counts);
  expect(counts).toMatchObject({ leases: 1, users: 2, roles: 1, files: 1 });
  const next = createBackupCluster();
  await next.restore(options.file, options);
  expect(next.list("data")).toContainEqual(
    expect.objectContaining({ key: "greeting", value: "hello", version: 2 }),
  );
  await next.ask("auth/authenticate", { name: "ada", password: "ada" });
});
