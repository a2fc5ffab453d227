/**
 * A recovery restores one backup under its own contract (docs/security/private-state.md#recoveries).
 *
 * Invariant: a member serves nothing while the contract has a recovery that its state has not completed. That holds from a
 * new member's first moment, because it depends on no entry of the log. It holds for ever at a member of the old cluster.
 */

import { type Bytes, toBytes } from "../../store/bytes.ts";
import { encodeLatin1 } from "../../store/codec.ts";

type Lookup = (key: Bytes) => Bytes | null;

/** Hashes are 0x-hex. */
export type DeclaredCheckpoint = {
  readonly beginning: string;
  readonly index: number;
  readonly logRoot: string;
  readonly stateHash: string;
};

/** A recovery as the contract lists it. */
export type DeclaredRecovery = {
  /** 1 for the contract's first recovery. */
  readonly number: number;
  /** The backup's checkpoint, revision and time. */
  readonly checkpoint: DeclaredCheckpoint;
  readonly revision: number;
  readonly backupTimeMs: number;
  /** The number of keys whose values the backup lacks. */
  readonly lostKeys: number;
  /** SHA-256 of the backup's ticket, in 0x-hex. */
  readonly ticketHash: string;
  readonly genesisSize: number;
  readonly abandonedAnchor: (DeclaredCheckpoint & { readonly blockNumber: number }) | null;
  readonly lastMandate: number;
  /** Tokens up to this one are void. */
  readonly lastTokenId: number;
  /** The block of the declaration, and its time. */
  readonly block: number;
  readonly timeMs: number;
};

export type KnownRecovery = DeclaredRecovery & {
  /** Whether this node has registered since the declaration. A member of the old cluster cannot. */
  readonly isJoined: boolean;
};

export type CompletedRecovery = {
  readonly number: number;
  readonly stateHash: string;
  /** The KMS root and app epoch that the new members began with. Secrets of earlier ones were lost with the old disks. */
  readonly keySource?: string | undefined;
  /** The entry of the new log that completed the restore, and its time. */
  readonly index: number;
  readonly timeMs: number;
};

/** Holds the `CompletedRecovery`. A restore never copies it from a backup. */
export const completedRecoveryKey = toBytes("restore/recovery");
/** A virtual key, which holds the `KnownRecovery` while the member is closed. */
export const awaitedRecoveryKey = toBytes("restore/awaited");

/**
 * Each recovery moves revisions and the ids of services up by this much. A cluster would need three years of 10,000 writes
 * a second to reach the numbers of the next one.
 */
export const recoveryBump = 1_000_000_000_000;

export const recoveringReason =
  "a restore is in progress, because the contract's owner has declared a recovery: try again later, at a member that the contract lists";

/** Every call of a recovered cluster reads the record. */
let lastParsed: { readonly stored: Bytes; readonly record: CompletedRecovery } | null = null;

export function readCompletedRecovery(lookup: Lookup): CompletedRecovery | null {
  const stored = lookup(completedRecoveryKey);
  if (stored === null) return null;
  if (lastParsed?.stored !== stored) lastParsed = { stored, record: JSON.parse(stored) };
  return lastParsed.record;
}

/** @param lookup from `withExternalAuth` */
export function readAwaitedRecovery(lookup: Lookup): KnownRecovery | null {
  const value = lookup(awaitedRecoveryKey);
  return value === null ? null : (JSON.parse(value) as KnownRecovery);
}

/** Computes the value of `awaitedRecoveryKey`. */
export function encodeAwaitedRecovery(known: KnownRecovery | null, stored: Lookup): Bytes | null {
  if (known === null) return null;
  const { number = 0, stateHash } = readCompletedRecovery(stored) ?? {};
  // Each member compares the hash itself, because the leader's endpoints may have shown it another declaration.
  const isComplete = number === known.number && stateHash === known.checkpoint.stateHash;
  return isComplete || number > known.number ? null : toBytes(JSON.stringify(known));
}

/** A signed empty state would prove to a contract that any key is absent, and could become the anchor. */
export function maySignCheckpoint(lookup: Lookup, index: number): boolean {
  if (lookup(awaitedRecoveryKey) !== null) return false;
  return index >= (readCompletedRecovery(lookup)?.index ?? 0);
}

/** @param ticketHash one character per byte */
export function isDeclaredTicket(recovery: DeclaredRecovery, ticketHash: string): boolean {
  return recovery.ticketHash === `0x${encodeLatin1(ticketHash).toHex()}`;
}
