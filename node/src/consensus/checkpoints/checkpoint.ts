/** Members sign checkpoints: the log and the state up to one index (protocol.md, "Checkpoints"). */
import type { Hash, Mandate, MemberId } from "../state/ids.ts";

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
};

export type Anchoring = {
  /** The highest anchor that a view or a receipt has shown since the last recovery. */
  readonly highestIndex: number;
  /** When the anchor last advanced. */
  readonly anchoredMs: number;
  /** While the contract's anchor is below this index, the next one does not wait for the interval. */
  readonly urgent: { readonly index: number; readonly sinceMs: number };
  /** The last certificate that this node has sent. */
  readonly last: { readonly certificate: Certificate; readonly mandate: Mandate } | null;
  readonly sentMs: number;
};

export function noAnchoring(nowMs: number): Anchoring {
  const urgent = { index: 0, sinceMs: nowMs };
  const sentMs = Number.NEGATIVE_INFINITY;
  return { highestIndex: 0, anchoredMs: nowMs, urgent, last: null, sentMs };
}

export function noCertification(nowMs: number): Certification {
  return { open: [], certificate: null, unsigned: null, ownSigned: null, lastSentMs: nowMs };
}

export function isSameCheckpoint(a: Checkpoint, b: Checkpoint): boolean {
  return (
    a.beginning === b.beginning &&
    a.index === b.index &&
    a.logRoot === b.logRoot &&
    a.stateHash === b.stateHash
  );
}
