/**
 * Backup format 1, before encryption: the line `dstack-cluster backup 1`, and then frames. A frame is a kind (1 byte),
 * the length of its content (4), and the content. The frames come in this order:
 *
 * - `header`: JSON.
 * - `withheld`: a record whose value is replaced by SHA-256(salt ‖ value), which is enough for the state's hash.
 * - `system` and `data`: records as in store/snapshot.ts. Clients' keys are in the order of their mod revisions.
 * - `lost`: clients' keys whose values no member could supply, in the form of `withheld`. Only an incomplete backup has
 *   such frames. A reader that does not know them refuses the file, and so cannot take it for complete.
 * - `file`: the name of an uploaded file. The `part` frames after it have its content.
 * - `end`: the SHA-256 of all bytes before this frame.
 *
 * Format 2 begins with the line `dstack-cluster backup 2`, and is written only for a state that has private records. Its
 * header has the field `private`, and three more kinds of frames follow `withheld`:
 *
 * - `hidden`: the sealed records whose names are not secret, in the form of `withheld`.
 * - `sealed`: the number of records (4 bytes), and an age file with these records, each after its keyspace (1). Internal keys
 *   come first, and then clients' keys in the order of their mod revisions.
 * - `leaves`: for each sealed record whose name is secret, its two hashes (store/stateHash.ts).
 *
 * With `hidden` and `leaves`, the state's hash can be computed without opening anything.
 *
 * The members' signatures cover all records through the state's hash, and all files through their names, which are
 * hashes too. They do not cover the rest of the header, but the `endorsement` covers the fields that a recovery acts on.
 * In a rescue (rescue.ts), one member's signature in the header's field `rescue` takes the place of the members'.
 */

import { z } from "zod";
import type { LastBackup } from "../../stateMachine/backup/lastBackup.ts";
import { secretKey } from "../../stateMachine/etcd/rights.ts";
import { dutyPrefixes } from "../../stateMachine/owners/rowKinds.ts";
import { type Certified, certifiedShape, hashSchema } from "../proofs/certified.ts";

export const magicPrefix = "dstack-cluster backup ";
export const magic = `${magicPrefix}1\n`;
export const privateMagic = `${magicPrefix}2\n`;

/** A frame's first byte is its index in this list. */
export const frameKinds = [
  "header",
  "withheld",
  "system",
  "data",
  "file",
  "part",
  "end",
  "lost",
  "hidden",
  "sealed",
  "leaves",
] as const;
/**
 * The frames of a download: parts of the file, a frame with the name of each lost key, and then a `BackupSummary` as
 * JSON or the reason for a failure.
 */
export const downloadFrameKinds = ["part", "summary", "failure", "lostKey"] as const;
export const downloadType = "application/vnd.dstack-cluster.backup-download";

export const frameHeadBytes = 5;
/** A frame of records ends after the record that fills it, and one record is at most a log entry. */
export const frameBytesMax = 8 * 1_024 * 1_024;

/** The internal keys whose values never leave the enclave. */
export const withheldKeys: readonly string[] = [secretKey];

/** The internal keys that may be sealed although their names are not secret: stored responses, leases, and those of duties. */
export const hiddenPrefixes: readonly string[] = ["idempotency/", "lease/record/", ...dutyPrefixes];

const count = z.int().nonnegative();

export const sealSchema = z.object({
  /** The age recipients that can open the private records. The first is the backup's own cluster. */
  recipients: z
    .array(z.string().regex(/^age1[0-9a-z]+$/))
    .max(256)
    .readonly(),
  /** An Ed25519 public key. */
  signer: z.string().regex(/^[0-9a-f]{64}$/),
  signature: z.string().regex(/^[0-9a-f]{128}$/),
});
export type Seal = Readonly<z.output<typeof sealSchema>>;

/** `records` counts the private `keys`, and the internal keys that are sealed with them. */
const sealedSummarySchema = sealSchema.extend({ records: count, keys: count, memoryBytes: count });
export type SealedSummary = Readonly<z.output<typeof sealedSummarySchema>>;

/** A member's signature with the app's key. A recovery needs it (privateSeal.ts). */
export const endorsementSchema = sealSchema.pick({ signer: true, signature: true }).extend({
  /** The number of the last recovery before the backup; 0 if there was none. */
  recoveries: count,
  /** Names the KMS root and the app epoch that the signer derives from. */
  keySource: z.string().max(66),
});
export type Endorsement = Readonly<z.output<typeof endorsementSchema>>;

/** Whether the contract can declare a recovery: null if the member could not read it, and absent before 0.5.0. */
export const canRecoverSchema = z.boolean().nullish();

/** Whether private state can outlive its machines only in a standby cluster. */
export function needsStandby({ canRecover }: Pick<BackupHeader, "canRecover">): boolean {
  return canRecover === undefined || canRecover === false;
}

/** The end of the member's log, and its wallet's signature of `describeRescue`. */
const rescueSchema = z.object({
  term: count,
  index: count,
  signature: z.string().regex(/^0x[0-9a-f]{130}$/),
});
export type Rescue = Readonly<z.output<typeof rescueSchema>>;

export function describeRescue(
  { chainId, contract, checkpoint }: Certified,
  logEnd: Pick<Rescue, "term" | "index">,
): string {
  return JSON.stringify([
    "dstack-cluster/rescue/v1",
    [chainId, contract],
    [checkpoint.beginning, checkpoint.index, checkpoint.logRoot, checkpoint.stateHash],
    [logEnd.term, logEnd.index],
  ]);
}

export const headerSchema = z.object({
  /** When the state was read, in milliseconds since the Unix epoch. */
  time: count.max(8.64e15),
  /** The release of the member that wrote the backup. */
  version: z.string(),
  clusterVersion: count,
  revision: count,
  compacted: count,
  /** The checkpoint's index, as services see it. */
  index: count,
  hasPermissions: z.boolean(),
  services: z.array(z.string()).readonly(),
  /** The contract's first beginning, which tells it from a contract with the same address on another chain. */
  genesis: hashSchema,
  /** A block at which the signers were members. */
  block: count,
  certified: z.object(certifiedShape),
  rescue: rescueSchema.optional(),
  private: sealedSummarySchema.optional(),
  /** Absent in files written before 0.5.0, and if the member lacked the key. */
  endorsement: endorsementSchema.optional(),
  canRecover: canRecoverSchema,
});
export type BackupHeader = Readonly<z.output<typeof headerSchema>>;

/** Describes a backup file that was written to its end. */
export const summarySchema = z.object({
  time: count,
  revision: count,
  /** The number of clients' keys, including the rows of services. */
  keys: count,
  files: count,
  /** Uploaded files that no reachable member could supply. */
  missingFiles: z.array(z.string()).readonly(),
  /** The number of keys whose values no reachable member could supply. `keys` does not include them. */
  lostValues: count.default(0),
  rescue: rescueSchema.optional(),
  /** The age recipients that can open the file; none if it is not encrypted. */
  recipients: z.array(z.string()).readonly(),
  bytes: count,
  /** Absent if the state has no private records. `keys` above does not include them. */
  private: sealedSummarySchema.optional(),
  /** Whether a recovery can use the file. Absent before 0.5.0. */
  isEndorsed: z.boolean().optional(),
  canRecover: canRecoverSchema,
  /** The hash of the stored file, in hex. */
  sha256: z.string(),
});
export type BackupSummary = Readonly<z.output<typeof summarySchema>>;

export function isComplete({ lostValues, missingFiles }: BackupSummary): boolean {
  return lostValues === 0 && missingFiles.length === 0;
}

export function toLastBackup(summary: BackupSummary, location: string | null): LastBackup {
  const { time, revision, bytes, lostValues, missingFiles } = summary;
  const backup = { time, revision, bytes, location };
  return isComplete(summary)
    ? backup
    : { ...backup, lacks: { values: lostValues, files: missingFiles.length } };
}

export function encodeFrame<Kind extends string>(
  kinds: readonly Kind[],
  kind: NoInfer<Kind>,
  content: Uint8Array | string,
): Uint8Array {
  const head = Buffer.alloc(frameHeadBytes, kinds.indexOf(kind));
  head.writeUInt32BE(Buffer.byteLength(content), 1);
  return Buffer.concat([head, typeof content === "string" ? Buffer.from(content) : content]);
}
