import { hash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { Decrypter, generateIdentity, identityToRecipient } from "age-encryption";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  encodeFrame,
  frameBytesMax,
  frameKinds,
  magic,
} from "../../../node/src/runtime/backup/format.ts";
import { computeCid } from "../../../node/src/services/cid.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { reader, writer, writtenSoFar } from "../../../node/src/store/codec.ts";
import { readRecord, writeRecord } from "../../../node/src/store/snapshot.ts";
import type { Version } from "../../../node/src/store/version.ts";
import type { BackupSource } from "../../../scripts/backup/backupFile.ts";
import { decryptInput } from "../../../scripts/backup/decrypt.ts";
import { DamageError } from "../../../scripts/backup/frames.ts";
import { withSource } from "../../../scripts/backup/openSource.ts";
import {
  requireNoPrivateState,
  withoutPrivateState,
} from "../../../scripts/backup/privateState.ts";
import { checkSigners } from "../../../scripts/backup/signers.ts";
import { RefusedError } from "../../../scripts/clusterAccess/request.ts";
import { CopyError } from "../../../scripts/store/input.ts";
import { toSavedRoster } from "../../../scripts/verify/receipts/roster.ts";
import { base64 } from "../../node/http/etcd/client.ts";
import { createBackupCluster, toFile } from "../../support/backupCluster.ts";
import { createPrivateCluster, plantMarks } from "../../support/privateState.ts";
import { addressForSlot, cluster, genesis } from "../../support/signedCheckpoints.ts";

const released = join(import.meta.dirname, "../../node/released/backup-1");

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
    const flip = fc.property(fc.nat(bytes.length * 8 - 1), (bit) =>
      expectRefusal(
        bytes.map((byte, index) => (index === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)),
      ),
    );
    await fc.assert(flip, { numRuns: 200 });
  });

  test("that is cut off, or has bytes after its end, is refused", async () => {
    const { bytes, expectRefusal } = await setUp();
    const cut = fc.property(fc.nat(bytes.length - 1), (end) =>
      expectRefusal(bytes.subarray(0, end)),
    );
    await fc.assert(cut, { numRuns: 30, examples: [[bytes.length - 37]] });
    await expectRefusal(Buffer.concat([bytes, Buffer.from("\n")]));
  });
});

type Frames = [kind: (typeof frameKinds)[number], content: string][];

function rewrite(bytes: Buffer, change: (frames: Frames) => Frames): Buffer {
  const frames: Frames = [];
  for (let offset = magic.length; offset < bytes.length;) {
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
  const content = Buffer.concat([bytes.subarray(0, magic.length), ...encoded]);
  return Buffer.concat([
    content,
    encodeFrame(frameKinds, "end", hash("sha256", content, "buffer")),
  ]);
}

const replace = (from: string, to: string) => (frames: Frames) =>
  frames.map(([kind, content]): Frames[number] => [kind, content.replace(from, to)]);

/** Changes each record of the frames of one kind, and gives these frames the other kind. */
function editRecords(
  from: Frames[number][0],
  edit: (record: Version) => Partial<Version>,
  to = from,
) {
  return (frames: Frames) =>
    frames.map(([kind, content]): Frames[number] => {
      if (kind !== from) return [kind, content];
      const input = reader(Buffer.from(content, "latin1"));
      const output = writer();
      while (input.offset < content.length) {
        const record = readRecord(input);
        writeRecord(output, { ...record, ...edit(record) });
      }
      return [to, Buffer.from(writtenSoFar(output)).toString("latin1")];
    });
}

/** The state keeps its hash. */
const hideValue = ({ salt, value }: Version) => ({
  value: toBytes(hash("sha256", Buffer.from(salt + value, "latin1"), "binary")),
});
const without =
  (...kinds: readonly string[]) =>
  (frames: Frames) =>
    frames.filter(([kind]) => !kinds.includes(kind));
const append =
  (...more: Frames) =>
  (frames: Frames) => [...frames, ...more];

const ownName = await computeCid(Buffer.from("x"));

describe("a backup that was changed, and has a matching checksum", () => {
  test.each<[string, (frames: Frames) => Frames, string]>([
    [
      "a digit of a value in its salt",
      editRecords("data", ({ salt, value }) => ({
        salt: toBytes(`${salt}${value?.slice(0, 1)}`),
        value: toBytes(`${value?.slice(1)}`),
      })),
      "a record is invalid",
    ],
    ["a deletion", editRecords("data", () => ({ value: null })), "a record is invalid"],
    ["version 0", editRecords("data", () => ({ version: 0 })), "a record is invalid"],
    ["a short lease", editRecords("data", () => ({ lease: toBytes("7") })), "a record is invalid"],
    [
      "lease 0",
      editRecords("data", () => ({ lease: toBytes("\0".repeat(8)) })),
      "a record is invalid",
    ],
    [
      "only the hashes of its roles",
      editRecords("system", hideValue, "withheld"),
      "a record is invalid",
    ],
    [
      "its roles among the sealed records",
      editRecords("system", hideValue, "hidden"),
      "a record is invalid",
    ],
    [
      "a lost value that is not a hash",
      editRecords("data", () => ({}), "lost"),
      "a record is invalid",
    ],
    ["an invalid header", replace('"revision":3', '"revision":-3'), "its header is invalid"],
    ["half a record", append(["data", "\x01"]), "a record is invalid"],
    ["its keys in another order", (frames) => frames.toReversed(), "not in order"],
    [
      "a file that only its name vouches for",
      append(["file", ownName], ["part", "x"]),
      "is not the one that the state lists",
    ],
    ["no header", without("header"), "it has no header"],
    ["a part without a file", append(["part", "x"]), "a frame is invalid"],
    ["half a leaf", append(["leaves", "x".repeat(32)]), "a frame is invalid"],
    ["a sealed frame without records", append(["sealed", "\0\0\0\0x"]), "a frame is invalid"],
    [
      "a frame of over 8 MiB",
      append(["data", "x".repeat(frameBytesMax + 1)]),
      "a frame is invalid",
    ],
    ["a frame of a later release", append(["later" as "data", ""]), "a frame is invalid"],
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

describe("a backup with private state or files that was changed, and has a matching checksum", () => {
  test("is refused if it lacks its sealed records", async () => {
    const old = createPrivateCluster();
    await plantMarks(old);
    const bytes = rewrite(await old.readBackup(), without("sealed"));
    await expect(open(bytes)).rejects.toThrow("its private state is incomplete");
  });

  test("is refused if an uploaded file has other content, and names a file that it lacks", async () => {
    const decrypter = new Decrypter();
    const key = await readFile(join(released, "identity.txt"), "utf8");
    decrypter.addIdentity(/AGE-SECRET-KEY-\w+/.exec(key)?.[0] ?? "");
    const bytes = Buffer.from(
      await decrypter.decrypt(await readFile(join(released, "backup.age"))),
    );
    await expect(open(rewrite(bytes, append(["part", "x"])))).rejects.toThrow(
      "is not the one that the state lists",
    );
    expect(await open(rewrite(bytes, without("file", "part")))).toMatchObject({
      missingFiles: [expect.any(String)],
      notes: [expect.stringContaining("lacks uploaded files")],
    });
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
  const options = { file: join(released, "backup.age"), identity: join(released, "identity.txt") };
  const counts = await withSource(options, async (source) => source.counts);
  expect(counts).toMatchObject({ leases: 1, users: 2, roles: 1, files: 1 });
  const next = createBackupCluster();
  await next.restore(options.file, options);
  expect(next.list("data")).toContainEqual(
    expect.objectContaining({ key: "greeting", value: "hello", version: 2 }),
  );
  await next.ask("auth/authenticate", { name: "ada", password: "ada" });
});

test.for([
  { response: { owners: [{ owner: "a", keys: 0 }] }, problem: null },
  { response: { owners: [{ owner: "a", keys: 1 }] }, problem: "has private state (a)" },
  {
    response: new RefusedError("no leader", 503, { code: "node.unavailable" }),
    problem: "no leader",
  },
])(
  "a move goes on only if the old cluster reports no private keys: $problem",
  async ({ response, problem }) => {
    const call = async () => (response instanceof Error ? Promise.reject(response) : response);
    const checking = requireNoPrivateState({ call });
    if (problem === null) await expect(checking).resolves.toBeUndefined();
    else await expect(checking).rejects.toThrow(problem);
  },
);

test("a damaged end of an encrypted backup is not blamed on the key", async () => {
  const bytes = await readFile(join(released, "backup.age"));
  const options = {
    file: await toFile(bytes.subarray(0, -1)),
    identity: join(released, "identity.txt"),
  };
  await expect(withSource(options, async () => null)).rejects.toThrow(
    "is damaged: it cannot be decrypted",
  );
});

test.each([
  new DamageError("it changed while it was read"),
  new CopyError("the disk is full"),
  Object.assign(new Error("i/o error"), { syscall: "read" }),
])("a read that fails with %s is not reported as a failed decryption", async (error) => {
  async function* read() {
    yield await Promise.reject(error);
  }
  const input = await decryptInput(
    { read, [Symbol.asyncDispose]: async () => undefined },
    join(released, "identity.txt"),
  );
  await expect(buffer(input.read())).rejects.toBe(error);
});

test("an empty file is named as such", async () => {
  await expect(open(new Uint8Array(0))).rejects.toThrow("it is empty");
});

test("a backup that has no private state to leave out keeps its signed hash and its ticket", async () => {
  const source = await open(await makeBackup());
  expect(await withoutPrivateState(source)).toEqual(source);
});
