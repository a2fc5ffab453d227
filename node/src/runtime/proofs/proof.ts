/**
 * A proof that a key had a certain value, or did not exist, for clients that trust the contract's roster but no single
 * node (protocol.md, "Checkpoints").
 *
 * store/stateHash.ts explains how the state hash is computed from the proof. A quorum of the roster signed a checkpoint
 * with that hash. `text` and the listed signers are only informative.
 */
import { z } from "zod";
import { type Bytes, noBytes, toBytes } from "../../store/bytes.ts";
import type { StateProof } from "../../store/stateHash.ts";
import {
  type Certified,
  certifiedShape,
  hashSchema,
  hexSchema,
  positiveIntSchema,
} from "./certified.ts";

/** The number of bits in a key's hash. */
const pathLengthMax = 256;
/** Longer values are not repeated as text. */
const textBytesMax = 4_096;
const noLease = `0x${"0".repeat(16)}` as const;

const count = z.number().int().nonnegative();
const bytes = z
  .strictObject({ base64: z.base64(), text: z.string().optional() })
  .refine(
    (field) => field.text === undefined || field.text === decodeUtf8(readBase64(field.base64)),
    {
      error: "expected the text to match the base64 bytes",
    },
  );

export const proofSchema = z.strictObject({
  format: z.literal(1),
  key: bytes,
  /** The key's value and metadata; null if the key did not exist. */
  held: z
    .strictObject({
      // The fields are in the order of the contract's struct, because libraries use that order to distinguish the
      // contract's functions.
      createRevision: positiveIntSchema,
      modRevision: positiveIntSchema,
      version: positiveIntSchema,
      /** 0 without a lease. */
      lease: hexSchema(8),
      salt: hexSchema(16),
      value: bytes,
    })
    .nullable(),
  /** The store's revision at that time. Revisions before `compacted` could no longer be read. */
  revision: positiveIntSchema,
  compacted: count,
  neighbour: z.strictObject({ keyHash: hashSchema, recordHash: hashSchema }).nullable(),
  /** From the leaf to the root. */
  path: z.array(hashSchema).max(pathLengthMax).readonly(),
  ...certifiedShape,
});

export type Proof = Readonly<z.infer<typeof proofSchema>>;

/** A proof before it is converted to JSON, which takes milliseconds for a large value. */
export type SignedStateProof = { readonly proof: StateProof; readonly certified: Certified };

export function toProofJson({ proof, certified }: SignedStateProof): Proof {
  const { key, held, revision, compacted, siblings, neighbour } = proof;
  return {
    format: 1,
    key: formatBytes(key),
    held: held && {
      createRevision: held.createRevision,
      modRevision: held.modRevision,
      version: held.version,
      lease: held.lease === "" ? noLease : toHex(held.lease),
      salt: toHex(held.salt),
      value: formatBytes(held.value),
    },
    revision,
    compacted,
    neighbour: neighbour && {
      keyHash: toHex(neighbour.keyHash),
      recordHash: toHex(neighbour.recordHash),
    },
    path: siblings.map(toHex).reverse(),
    ...certified,
  };
}

export function fromProofJson(proof: Proof): StateProof {
  const { key, held, revision, compacted, path, neighbour } = proof;
  return {
    key: readBase64(key.base64),
    held: held && {
      value: readBase64(held.value.base64),
      createRevision: held.createRevision,
      modRevision: held.modRevision,
      version: held.version,
      lease: held.lease === noLease ? noBytes : readHex(held.lease),
      salt: readHex(held.salt),
    },
    revision,
    compacted,
    siblings: path.map(readHex).reverse(),
    neighbour: neighbour && {
      keyHash: readHex(neighbour.keyHash),
      recordHash: readHex(neighbour.recordHash),
    },
  };
}

function formatBytes(rawBytes: Bytes): { readonly base64: string; readonly text?: string } {
  const base64 = Buffer.from(rawBytes, "latin1").toString("base64");
  const text = rawBytes.length <= textBytesMax ? decodeUtf8(rawBytes) : null;
  return text === null ? { base64 } : { base64, text };
}

/** @returns null when the bytes are not valid UTF-8 */
function decodeUtf8(rawBytes: Bytes): string | null {
  const buffer = Buffer.from(rawBytes, "latin1");
  const text = buffer.toString("utf8");
  return Buffer.from(text).equals(buffer) ? text : null;
}

const toHex = (rawBytes: string): `0x${string}` =>
  `0x${Buffer.from(rawBytes, "latin1").toString("hex")}`;
const readHex = (text: string): Bytes =>
  toBytes(Buffer.from(text.slice(2), "hex").toString("latin1"));
const readBase64 = (text: string): Bytes => toBytes(Buffer.from(text, "base64").toString("latin1"));
