/** Reads a decrypted backup (node/src/runtime/backup/format.ts), and checks it against its own checkpoint. */

import { createHash } from "node:crypto";
import {
  type BackupHeader,
  frameKinds,
  headerSchema,
  hiddenPrefixes,
  magic,
  withheldKeys,
} from "../../node/src/runtime/backup/format.ts";
import { createFrameDigest } from "../../node/src/runtime/backup/sealCheck.ts";
import { longTexts } from "../../node/src/runtime/lib/longTexts.ts";
import { computeCid, fileBytesMax } from "../../node/src/services/cid.ts";
import { allLeases } from "../../node/src/stateMachine/etcd/leases.ts";
import { enabledKey, rootKey } from "../../node/src/stateMachine/etcd/rights.ts";
import { sha256Bytes } from "../../node/src/storage/digest.ts";
import { isWithin, noBytes } from "../../node/src/store/bytes.ts";
import { reader, setNativeTextCodec } from "../../node/src/store/codec.ts";
import { readRecord } from "../../node/src/store/snapshot.ts";
import { createKeyListHasher, type PrivateLeaf } from "../../node/src/store/stateHash.ts";
import type { Version } from "../../node/src/store/version.ts";
import { hashValue, saltBytes } from "../../node/src/store/writes.ts";
import { readJson } from "../lib/readJson.ts";
import type { Input } from "../store/input.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { createByteReader, DamageError, readFrame } from "./frames.ts";
import { describeGaps } from "./gaps.ts";
import { createItemCounter, type HashedRecord, type Item, type RestoreSource } from "./source.ts";

export type BackupSource = RestoreSource & {
  readonly header: BackupHeader;
  /** Uploaded files that the state lists, and that the backup lacks. */
  readonly missingFiles: readonly string[];
  /** Keys that the signed state has, and whose values the backup lacks. They are not among the items. */
  readonly lostKeys: readonly string[];
  /** Reads the file again, as far as it has sealed frames. */
  readSealedFrames(): AsyncIterable<SealedFrame>;
};

/** An age file with private records, and the digest of the hashes that the backup has for them. */
export type SealedFrame = { readonly content: Uint8Array; readonly digest: string };

type HashedKind = "withheld" | "lost" | "hidden";

type Section =
  | { readonly kind: "header"; readonly header: BackupHeader }
  | { readonly kind: HashedKind; readonly records: readonly Version[] }
  | { readonly kind: "leaves"; readonly leaves: readonly PrivateLeaf[] }
  | { readonly kind: "items"; readonly items: readonly Item[] }
  | { readonly kind: "end"; readonly sha256: string };

const fileRowPrefix = `${servicesPrefix}content/files/`;
const rescueNote =
  "One member wrote this backup without a quorum, so it may also have writes that were never acknowledged.";

setNativeTextCodec(longTexts);

/** Each check costs a pass of SHA-256 over the whole file. */
export type HashChecks = { readonly checksum: boolean; readonly stateHash: boolean };

/** It does not check who signed the checkpoint: see signers.ts. @throws DamageError */
export async function checkBackupFile(
  input: Input,
  checks: HashChecks = { checksum: true, stateHash: true },
): Promise<BackupSource> {
  const [hasher, counter] = [createKeyListHasher(sha256Bytes), createItemCounter()];
  const fileRows = new Map<string, string>();
  const authKeys = new Set<string>([enabledKey, rootKey]);
  const lostKeys: string[] = [];
  const sealedLeases: Version[] = [];
  const hashedRecords: HashedRecord[] = [];
  const sealedCounts = { records: 0, hashes: 0 };
  let [header, ticket]: [BackupHeader | null, string] = [null, ""];

  async function checkItem(item: Item): Promise<void> {
    counter.add(item);
    if (item.kind === "sealed") {
      sealedCounts.records += item.count;
      return;
    }
    if (item.kind === "file") {
      const isListed = fileRows.delete(item.name);
      if (isListed && (await computeCid(item.content)) === item.name) return;
      throw new DamageError(`the uploaded file ${item.name} is not the one that the state lists`);
    }
    const { space, record } = item;
    const { key, salt, value } = record;
    // Otherwise bytes could move between salt and value without changing the hash.
    if (value === null || salt.length !== saltBytes) throw new DamageError("a record is invalid");
    if (checks.stateHash) hasher.add(space, record, hashValue({ salt, value }, sha256Bytes));
    if (space === "system") authKeys.delete(key);
    else if (key.startsWith(fileRowPrefix)) fileRows.set(key.slice(fileRowPrefix.length), value);
  }

  function addHashes(kind: HashedKind, records: readonly Version[]): void {
    for (const record of records) {
      hasher.add(kind === "lost" ? "data" : "system", record, record.value ?? noBytes);
      if (kind === "hidden") sealedCounts.hashes += 1;
      else hashedRecords.push({ kind, record });
      if (kind === "hidden" && isWithin(record.key, allLeases)) sealedLeases.push(record);
      if (kind === "lost") lostKeys.push(record.key);
    }
  }

  function addLeaves(leaves: readonly PrivateLeaf[]): void {
    sealedCounts.hashes += leaves.length;
    if (checks.stateHash) for (const leaf of leaves) hasher.addPrivate(leaf);
  }

  for await (const section of readSections(input, checks.checksum)) {
    if (section.kind === "header") header = section.header;
    else if (section.kind === "end") ticket = section.sha256;
    else if (section.kind === "items") for (const item of section.items) await checkItem(item);
    else if (section.kind === "leaves") addLeaves(section.leaves);
    else addHashes(section.kind, section.records);
  }
  if (header === null) throw new DamageError("it has no header");
  if (checks.stateHash) requireSignedHash(hasher, header);
  const { time, private: sealed } = header;
  if (Object.values(sealedCounts).some((count) => count !== (sealed?.records ?? 0)))
    throw new DamageError("its private state is incomplete");
  const memoryBytes = counter.sizes.memoryBytes + (sealed?.memoryBytes ?? 0);
  const missingFiles = [...fileRows]
    .filter(([, row]) => readExpiryMs(row) > time)
    .map(([name]) => name);
  const permissions = authKeys.size === 0 ? "stored" : header.hasPermissions ? "external" : "off";
  return {
    header,
    missingFiles,
    lostKeys,
    ticket,
    description: `the backup of revision ${header.revision}, taken at ${new Date(time).toISOString()}`,
    request: { ...describeOrigin(header), ...counter.sizes, memoryBytes, permissions },
    signed: { stateHash: header.certified.checkpoint.stateHash, compacted: header.compacted },
    ...(sealed && { sealed, sealedLeases }),
    hashedRecords,
    counts: counter.counts,
    notes: [...describeGaps({ missingFiles, lostKeys }), ...(header.rescue ? [rescueNote] : [])],
    ...(!checks.stateHash && { checkStateHash: () => checkBackupFile(input) }),
    readSealedFrames: () => readSealedFrames(input, sealed?.records ?? 0),
    async *readItems() {
      for await (const section of readSections(input, false))
        if (section.kind === "items") yield section.items;
    },
  };
}

/** A sealed frame is followed by its leaves. Its other records are the next ones of the `hidden` frames. */
async function* readSealedFrames(
  input: Input,
  recordCount: number,
): AsyncGenerator<SealedFrame, void> {
  const hidden: Version[] = [];
  let previous: Item | undefined;
  let unreadCount = recordCount;
  for await (const section of readSections(input, false)) {
    if (previous?.kind === "sealed") {
      const { count, content } = previous;
      const leaves = section.kind === "leaves" ? section.leaves : [];
      const digest = createFrameDigest();
      for (const leaf of leaves) digest.addLeaf(leaf);
      for (const record of hidden.splice(0, count - leaves.length))
        digest.addHidden(record, record.value ?? noBytes);
      yield { content, digest: digest.finish(count) };
      unreadCount -= count;
    }
    if (unreadCount === 0) return;
    if (section.kind === "hidden") for (const record of section.records) hidden.push(record);
    previous = section.kind === "items" ? section.items[0] : undefined;
  }
}

/** @throws Error for a snapshot */
export function requireBackup(source: RestoreSource | BackupSource): BackupSource {
  if ("header" in source) return source;
  throw new Error(
    `a recovery cannot use ${source.description}: expected the declared file from \`dstack-cluster backup\``,
  );
}

function requireSignedHash(
  hasher: ReturnType<typeof createKeyListHasher>,
  header: BackupHeader,
): void {
  const stateHash = hasher.hash({ data: header.revision, compacted: header.compacted });
  if (
    `0x${Buffer.from(stateHash, "latin1").toString("hex")}` !==
    header.certified.checkpoint.stateHash
  )
    throw new DamageError("its keys are not those that the members signed");
  if (hasher.hasDuplicates()) throw new DamageError("it has a key twice");
}

function describeOrigin({
  revision,
  index,
  clusterVersion,
  services,
  genesis,
  certified,
}: BackupHeader) {
  const cluster = { chainId: certified.chainId, contract: certified.contract, genesis };
  return { revision, index, clusterVersion, services, cluster };
}

function readExpiryMs(row: string): number {
  return Number(/"expiresMs":(\d+)/.exec(row)?.[1] ?? 0);
}

async function* readSections(input: Input, checksChecksum: boolean): AsyncGenerator<Section, void> {
  await using bytes = createByteReader(input.read());
  const start = await bytes.read(magic.length);
  const hash = checksChecksum ? createHash("sha256").update(start) : null;
  let file: { readonly name: string; readonly parts: Buffer[]; bytes: number } | null = null;
  for (;;) {
    const { kind, head, content } = await readFrame(bytes, frameKinds);
    if (file !== null && kind !== "part") {
      const { name, parts } = file;
      yield { kind: "items", items: [{ kind: "file", name, content: Buffer.concat(parts) }] };
      file = null;
    }
    if (kind === "end") {
      if (hash?.digest().equals(content) === false) throw new DamageError("its checksum is wrong");
      if ((await bytes.read(1)).length > 0) throw new DamageError("it has bytes after its end");
      yield { kind, sha256: content.toString("hex") };
      return;
    }
    hash?.update(head).update(content);
    if (kind === "file") file = { name: content.toString(), parts: [], bytes: 0 };
    else if (kind !== "part") yield parseSection(kind, content);
    else if (file === null || file.bytes > fileBytesMax)
      throw new DamageError("a frame is invalid");
    else {
      file.parts.push(content);
      file.bytes += content.length;
    }
  }
}

const hashBytes = 32;

function parseLeaves(content: Buffer): readonly PrivateLeaf[] {
  if (content.length % (2 * hashBytes) !== 0) throw new DamageError("a frame is invalid");
  const readHash = (index: number) =>
    content.toString("latin1", index * hashBytes, (index + 1) * hashBytes);
  return Array.from({ length: content.length / (2 * hashBytes) }, (_, index) => ({
    nameHash: readHash(2 * index),
    recordHash: readHash(2 * index + 1),
  }));
}

function parseSection(
  kind: Exclude<(typeof frameKinds)[number], "file" | "part" | "end">,
  content: Buffer,
): Section {
  if (kind === "leaves") return { kind, leaves: parseLeaves(content) };
  if (kind === "sealed") {
    const count = content.length > 4 ? content.readUInt32BE() : 0;
    if (count === 0) throw new DamageError("a frame is invalid");
    return { kind: "items", items: [{ kind, count, content: content.subarray(4) }] };
  }
  if (kind === "header") {
    const parsed = readJson(content.toString(), headerSchema);
    if (!parsed.ok) throw new DamageError(`its header is invalid: ${parsed.problem}`);
    return { kind, header: parsed.value };
  }
  const input = reader(content);
  const records: Version[] = [];
  while (input.offset < content.length && !input.failed) records.push(readRecord(input));
  const isValid = ({ key, lease, value, version }: Version) =>
    version > 0 &&
    (lease === "" || (lease.length === 8 && lease !== "\0".repeat(8))) &&
    // Any other key could be taken out of a backup by withholding its value.
    (kind !== "withheld" || (withheldKeys.includes(key) && value?.length === 32)) &&
    (kind !== "hidden" ||
      (hiddenPrefixes.some((prefix) => key.startsWith(prefix)) && value?.length === 32)) &&
    // The rows of services stay in memory, so no disk can lose them.
    (kind !== "lost" || (!key.startsWith(servicesPrefix) && value?.length === 32));
  if (input.failed || !records.every(isValid)) throw new DamageError("a record is invalid");
  if (kind !== "system" && kind !== "data") return { kind, records };
  return {
    kind: "items",
    items: records.map((record) => ({ kind: "record", space: kind, record })),
  };
}
