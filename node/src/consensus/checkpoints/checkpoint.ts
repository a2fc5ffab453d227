/** Members sign checkpoints: the log and the state up to one index (protocol.md, "Checkpoints"). */
import type { Hash, MemberId } from "../state/ids.ts";

export type Checkpoint = {
  /**
   * In a log entry, this is the contract's newest beginning, as recorded in the last `term-start` entry. In a signed checkpoint,
   * it is the log's unique id (`nameOfLog`).
   */
  readonly beginning: Hash;
  /** Index of the last entry that it covers, which is the size of the Merkle tree. */
  readonly index: number;
  /** RFC 9162 tree head over the entry hashes. */
  readonly logRoot: Hash;
  readonly stateHash: Hash;
};

/** One member's signature for a checkpoint. */
export type SignedCheckpoint = {
  readonly checkpoint: Checkpoint;
  /** EIP-712, 65 bytes as 0x-hex. */
  readonly signature: string;
};

/** Signatures of a quorum for a checkpoint. */
export type Certificate = {
  readonly checkpoint: Checkpoint;
  readonly signatures: readonly { readonly member: MemberId; readonly signature: string }[];
};

/** A checkpoint stored in the contract: the newest that anyone submitted. */
export type Anchor = Omit<Checkpoint, "stateHash">;

/** The signatures received for one checkpoint. */
export type OpenCheckpoint = {
  readonly checkpoint: Checkpoint;
  readonly signatures: ReadonlyMap<MemberId, string>;
};

export type UnsignedCheckpoint = {
  readonly checkpoint: Checkpoint;
  /** The beginning of the log that contains the checkpoint. */
  readonly logBeginning: Hash;
};

export type Certification = {
  /** The newest checkpoints that anyone signed, oldest first. */
  readonly open: readonly OpenCheckpoint[];
  /** The newest checkpoint that a quorum of the roster signed. */
  readonly certificate: Certificate | null;
  /**
   * A committed checkpoint whose root was verified, but that may not be signed with
   * the current view of the contract.
   */
  readonly unsigned: UnsignedCheckpoint | null;
  /** The latest checkpoint that this member signed. */
  readonly ownSigned: SignedCheckpoint | null;
  readonly lastSentMs: number;
  /** When the contract's anchor last changed. */
  readonly anchoredMs: number;
  /** When this replica last requested an anchor. */
  readonly anchorSentMs: number;
};

export function noCertification(nowMs: number): Certification {
  const none = { open: [], certificate: null, unsigned: null, ownSigned: null };
  return { ...none, lastSentMs: nowMs, anchoredMs: nowMs, anchorSentMs: Number.NEGATIVE_INFINITY };
}

export function isSameCheckpoint(a: Checkpoint, b: Checkpoint): boolean {
  return (
    a.beginning === b.beginning &&
    a.index === b.index &&
    a.logRoot === b.logRoot &&
    a.stateHash === b.stateHash
  );
}
