/**
 * The snapshot on the disk: one file, replaced as a whole. The layout is in format.ts.
 *
 * The state may be large. It is written in pieces without a copy, and read directly into the
 * array that the snapshot then uses. Only a manifest, which is small, is ever masked.
 */
import { strict as assert } from "node:assert";
import { closeSync, existsSync, fstatSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { z } from "zod";
import { type Frontier, isFrontier } from "../consensus/checkpoints/merkle.ts";
import { allocate } from "../consensus/state/allocate.ts";
import {
  type BootKey,
  bootKey,
  hash,
  type MemberId,
  memberId,
  term,
} from "../consensus/state/ids.ts";
import type { Snapshot } from "../consensus/state/snapshot.ts";
import type { Disk } from "./disk.ts";
import { withStorageErrors } from "./faults.ts";
import { hasMaskedFormat, magics, preambleBytes, readPreamble, writePreamble } from "./format.ts";
import { toMaskedBlock, unmaskBlock } from "./mask.ts";
import { hasMaskedIndex } from "./storeFiles/manifest.ts";

const pieceBytes = 1_048_576;
const fixedBytes = preambleBytes + 4;
const crcBytes = 4;

/** Segments before `firstSegment` are no longer needed. */
export type StoredSnapshot = { readonly snapshot: Snapshot; readonly firstSegment: number };

export function snapshotPath(directory: string): string {
  return join(directory, "snapshot");
}

/** Resolves once durable. Until then the previous snapshot stays in place. */
export async function writeSnapshot(
  disk: Disk,
  directory: string,
  { snapshot, firstSegment }: StoredSnapshot,
): Promise<void> {
  const path = snapshotPath(directory);
  const isMasked = hasMaskedIndex(snapshot.state);
  const head = encodeHead(snapshot, firstSegment, isMasked);
  const state = isMasked ? toMaskedBlock(snapshot.state) : snapshot.state;
  const file = await disk.open(`${path}.new`, "empty");
  try {
    await file.write(head, 0);
    let crc = crc32(head.subarray(preambleBytes));
    for (let offset = 0; offset < state.length; offset += pieceBytes) {
      const piece = state.subarray(offset, offset + pieceBytes);
      crc = crc32(piece, crc);
      await file.write(piece, head.length + offset);
    }
    const tail = Buffer.alloc(crcBytes);
    tail.writeUInt32BE(crc);
    await file.write(tail, head.length + state.length);
  } catch (error) {
    await file.close().catch(() => undefined);
    await disk.remove(file.path).catch(() => undefined);
    throw error;
  }
  await file.close();
  await disk.rename(file.path, path);
}

/**
 * Returns `null` when there is no snapshot, and `damaged` when it is not valid.
 *
 * @throws StorageError storage.versionUnknown, storage.unusable
 */
export function readSnapshot(directory: string): StoredSnapshot | "damaged" | null {
  const path = snapshotPath(directory);
  return withStorageErrors(path, () => {
    if (!existsSync(path)) return null;
    const descriptor = openSync(path, "r");
    try {
      return decode(descriptor, path) ?? "damaged";
    } finally {
      closeSync(descriptor);
    }
  });
}

function decode(descriptor: number, path: string): StoredSnapshot | null {
  const fileBytes = fstatSync(descriptor).size;
  const fixed = Buffer.alloc(Math.min(fixedBytes, fileBytes));
  readAt(descriptor, fixed, 0);
  if (!readPreamble(fixed, magics.snapshot, path) || fileBytes < fixedBytes + crcBytes) return null;

  const stateEnd = fileBytes - crcBytes;
  const stateStart = fixedBytes + fixed.readUInt32BE(preambleBytes);
  if (stateStart > stateEnd) return null;
  const json = Buffer.alloc(stateStart - fixedBytes);
  const stored = allocate(stateEnd - stateStart);
  const tail = Buffer.alloc(crcBytes);
  readAt(descriptor, json, fixedBytes);
  readAt(descriptor, stored, stateStart);
  readAt(descriptor, tail, stateEnd);

  const crc = crc32(stored, crc32(json, crc32(fixed.subarray(preambleBytes))));
  if (tail.readUInt32BE() !== crc) return null;
  const header = parseHeader(json);
  if (header === null) return null;
  const { at, membership, tree, firstSegment } = header;
  const state = hasMaskedFormat(fixed) ? unmaskBlock(stored) : stored;
  return { snapshot: { at, membership, tree, state }, firstSegment };
}

/** One system call reads 2 GiB at most, and may read less than requested. */
function readAt(descriptor: number, target: Uint8Array, position: number): void {
  let readBytes = 0;
  while (readBytes < target.length) {
    const length = Math.min(target.length - readBytes, 1 << 30);
    const bytesRead = readSync(descriptor, target, readBytes, length, position + readBytes);
    if (bytesRead === 0) return;
    readBytes += bytesRead;
  }
}

function encodeHead(
  { at, membership, tree }: Snapshot,
  firstSegment: number,
  isMasked: boolean,
): Buffer {
  assert(covers(tree, at.index), `a snapshot at ${at.index} with the tree of ${tree.size} entries`);
  const header: z.input<typeof headerShape> = {
    at,
    membership: {
      valid: [...membership.valid],
      named: [...membership.named],
      rosters: membership.rosters.map(({ index, term: since, roster }) => ({
        index,
        term: since,
        roster: { hash: roster.hash, members: [...roster.members] },
      })),
      namedAt: [...membership.namedAt],
      beginning: membership.beginning,
      newestBeginning: membership.newestBeginning,
      ...(membership.superseded === undefined ? {} : { superseded: [...membership.superseded] }),
    },
    tree: { size: tree.size, roots: [...tree.roots] },
    firstSegment,
  };
  const json = Buffer.from(JSON.stringify(header));
  const head = Buffer.alloc(fixedBytes + json.length);
  writePreamble(head, magics.snapshot, isMasked);
  head.writeUInt32BE(json.length, preambleBytes);
  head.set(json, fixedBytes);
  return head;
}

function parseHeader(json: Buffer): z.output<typeof headerShape> | null {
  try {
    const header = headerShape.parse(JSON.parse(json.toString()));
    return covers(header.tree, header.at.index) ? header : null;
  } catch {
    return null;
  }
}

const indexShape = z.int().nonnegative();
const termShape = indexShape.transform(term);
const hex32 = z.string().regex(/^[0-9a-f]{64}$/);
const hashShape = hex32.transform(hash);
const keyShape = hex32.transform(bootKey);
const idShape = z
  .string()
  .regex(/^0x[0-9a-f]{40}$/)
  .transform(memberId);
const rosterShape = z.object({
  hash: hashShape,
  members: z.array(z.object({ slot: z.int().min(0).max(255), id: idShape, bootKey: keyShape })),
});
const headerShape = z.object({
  at: z.object({ index: indexShape, term: termShape, hash: hashShape }),
  membership: z.object({
    valid: z
      .array(z.tuple([idShape, keyShape]))
      .transform((pairs): ReadonlyMap<MemberId, BootKey> => new Map(pairs)),
    named: z.array(keyShape).transform((keys): ReadonlySet<BootKey> => new Set(keys)),
    rosters: z.array(z.object({ index: indexShape, term: termShape, roster: rosterShape })),
    namedAt: z
      .array(z.tuple([idShape, indexShape]))
      .transform((pairs): ReadonlyMap<MemberId, number> => new Map(pairs)),
    beginning: hashShape,
    newestBeginning: hashShape,
    superseded: z.array(hashShape).exactOptional(),
  }),
  tree: z.object({ size: indexShape, roots: z.array(hashShape) }),
  firstSegment: z.int().positive(),
});

/**
 * Whether the Merkle tree frontier is valid for a log with `index` entries. Later entries are added to the tree
 * starting from this frontier.
 */
export function covers(frontier: Frontier, index: number): boolean {
  return frontier.size === index && isFrontier(frontier);
}
