/**
 * State format 3: a snapshot's state as a small manifest of files.
 *
 * Layout: version 3 (1 byte); the seal (32); JSON. The seal is the HMAC-SHA-256 of the snapshot's position in the log
 * and the JSON, under a key that only the members' enclaves have. The manifest has the hash of each piece of the index,
 * and the index has the hash of each value. So the seal covers the whole state, with its history.
 *
 * The seal also covers whether the index is masked.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { z } from "zod";
import type { Position } from "../../consensus/state/log.ts";
import { isManifest, manifestVersion } from "../../store/snapshot.ts";
import { applyMask } from "../mask.ts";
import { dataFileName } from "./dataFile.ts";

const nonNegativeInt = z.int().nonnegative();
const name = z.string().regex(dataFileName);
/** Larger than any piece, even a piece that holds the largest record. */
export const pieceBytesMax = 16_777_216;

/**
 * `system`: the cluster's internal keys. `keys`: the clients' keys at the start of the retained history. `changes`:
 * their later versions, in order.
 */
const pieceKind = z.enum(["system", "keys", "changes"]);
const deletedRange = z.object({
  first: z.string(),
  last: z.string(),
  revision: nonNegativeInt,
  namedAt: nonNegativeInt,
});
/** See store/compactedDeletions.ts. */
const deletionRecord = z.object({
  version: z.literal(1),
  unknownUpTo: nonNegativeInt,
  apps: z.record(
    z.string(),
    z.object({ unknownUpTo: nonNegativeInt, ranges: z.array(deletedRange) }),
  ),
});
const manifestShape = z.object({
  at: z.object({ data: nonNegativeInt, system: nonNegativeInt, compacted: nonNegativeInt }),
  /**
   * Each file after the first has the changes since the previous file. Only the last file's `system` pieces are used.
   */
  index: z.array(
    z.object({
      name,
      /** The key with which the pieces are masked, in hex. Their hashes cover the masked bytes. */
      mask: z
        .string()
        .regex(/^[0-9a-f]{32}$/)
        .optional(),
      /** Kind, length, and SHA-256 in base64. */
      pieces: z.array(z.tuple([pieceKind, nonNegativeInt.max(pieceBytesMax), z.string()])),
    }),
  ),
  /** The value files. The index refers to them by their position in this list. */
  values: z.array(z.object({ name, bytes: nonNegativeInt })),
  /** Set from `secrecyVersion` on. A member that fetches the snapshot masks its values before it can read the state. */
  masksValues: z.literal(true).optional(),
  /** Releases before 0.6.0 omit it. The state is complete without it, so a later version of it is ignored. */
  deletions: deletionRecord.optional().catch(undefined),
});

export type Manifest = z.output<typeof manifestShape>;
export type IndexFile = Manifest["index"][number];
export type PieceKind = z.output<typeof pieceKind>;

export type Piece = {
  readonly kind: PieceKind;
  readonly offset: number;
  readonly length: number;
  readonly hash: string;
};

const sealBytes = 32;
const headBytes = 1 + sealBytes;

export function sealManifest(manifest: Manifest, position: Position, key: Uint8Array): Uint8Array {
  const json = Buffer.from(JSON.stringify(manifest));
  const seal = computeSeal(formatSealLine(position, isMasked(manifest)), json, key);
  return Buffer.concat([Buffer.of(manifestVersion), seal, json]);
}

/** @param state a state for which `parseManifest` succeeds */
export function isSealed(
  state: Uint8Array,
  position: Position,
  keys: readonly Uint8Array[],
): boolean {
  const [seal, json] = [state.subarray(1, headBytes), state.subarray(headBytes)];
  const line = formatSealLine(position, hasMaskedIndex(state));
  return keys.some((key) => timingSafeEqual(computeSeal(line, json, key), seal));
}

function formatSealLine({ index, term, hash }: Position, hasMask: boolean): string {
  return `${manifestVersion} ${index} ${term} ${hash}${hasMask ? " masked" : ""}\n`;
}

function computeSeal(line: string, json: Uint8Array, key: Uint8Array): Buffer {
  return createHmac("sha256", key).update(line).update(json).digest();
}

/** Does not check the seal. @returns null if the state is not a manifest */
export function parseManifest(state: Uint8Array): Manifest | null {
  if (!isManifest(state)) return null;
  try {
    return manifestShape.parse(JSON.parse(Buffer.from(state.subarray(headBytes)).toString()));
  } catch {
    return null;
  }
}

/** Whether the state is from a cluster version with masks. */
export function hasMaskedIndex(state: Uint8Array): boolean {
  return isMasked(parseManifest(state));
}

function isMasked(manifest: Manifest | null): boolean {
  return manifest?.index.at(-1)?.mask !== undefined;
}

/** Masks or unmasks the piece at `offset` in place, if its file has a mask. */
export function applyPieceMask(bytes: Uint8Array, mask: IndexFile["mask"], offset: number): void {
  if (mask !== undefined) applyMask(bytes, Buffer.from(mask, "hex"), offset);
}

export function listFiles(manifest: Manifest | null): string[] {
  return manifest === null ? [] : [...manifest.values, ...manifest.index].map((file) => file.name);
}

export function listPieces({ pieces }: IndexFile): Piece[] {
  let end = 0;
  return pieces.map(([kind, length, hash]) => {
    end += length;
    return { kind, offset: end - length, length, hash };
  });
}

export function countIndexBytes(files: readonly IndexFile[]): number {
  return files.flatMap((file) => file.pieces).reduce((sum, [, length]) => sum + length, 0);
}
