/** The internal keys that record a restore. While one is in progress, the cluster serves nothing else. */
import { type Bytes, toBytes } from "../../store/bytes.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";
import { awaitedRecoveryKey } from "./recovery.ts";

type Lookup = (key: Bytes) => Bytes | null;

/** Where a backup comes from, compared with the cluster that it is restored into. */
export type RestoreOrigin = {
  /** The old membership contract, in lower case; null for a snapshot of etcd's API, which names none. */
  readonly contract: string | null;
  /** Whether the old contract is on this cluster's chain. A chain that was started again with the same id is not. */
  readonly isSameChain: boolean;
  /** If it is, the secrets and wallets that derive from the app's key are the same too. */
  readonly isSameContract: boolean;
  /** Present if the contract's owner has rolled the cluster back to this backup. The first recovery has the number 1. */
  readonly recovery?: { readonly number: number; readonly backupTimeMs: number };
};

/** What is known about a backup before its first record is written. */
export type RestorePlan = {
  /** The revision of the backup. */
  readonly revision: number;
  /** The highest index that the old cluster's services had seen. */
  readonly index: number;
  /** Added to both numbers, to get past those that the old cluster issued after the backup. */
  readonly bump: number;
  /** The number of records and files. */
  readonly itemCount: number;
  /** The services that the old cluster ran. */
  readonly services: readonly string[];
  readonly origin: RestoreOrigin;
  /** Absent if the records are replayed through the log, as the first `restore` command sends them. */
  readonly staged?: StagedPlan | undefined;
  /** Set by the member that has checked the signature of the backup's private state. Otherwise private records are refused. */
  readonly hasPrivateState?: true | undefined;
  /** Set if a cluster with simulated quotes restores another cluster's backup. See framework/heldEffects.ts. */
  readonly isDrill?: true | undefined;
  /** In a recovery, that of the backup's endorsement. */
  readonly keySource?: string;
};

export type StagedPlan = {
  /** The first items are records, including those that have only a hash. The others are uploaded files. */
  readonly recordCount: number;
  /** What the old members signed; null for a snapshot of etcd's API. */
  readonly signed: { readonly stateHash: string; readonly compacted: number } | null;
};

export type Staging = {
  /** The revision of the internal keys at which this restore began. A restore that starts over has another. */
  readonly id: number;
  /** The revision of the internal keys at which the staged batches last changed. */
  readonly revision: number;
  /** Where the values of the last batch end. */
  readonly end: { readonly fileNumber: number; readonly offset: number };
  /** The size of all staged files. */
  readonly bytes: number;
};

export type RestoreProgress = RestorePlan & {
  /** SHA-256 of the ticket, a secret that only the holders of this backup know. */
  readonly ticketHash: string;
  /** The users that the backup does not replace; null in a recovery, and if permissions were off when the restore began. */
  readonly keptUsers: readonly string[] | null;
  /** The number of records and files that are written. */
  readonly position: number;
  /** Present until the switch to the staged batches. */
  readonly staging?: Staging;
  /** How many keys of the signed state were left out, because the backup lacks their values. Set by the switch. */
  readonly lostCount?: number;
  /** How many keys got a higher mod revision, because this cluster had already used theirs. */
  readonly renumbered: number;
  /** The services that have adapted their tables; null until all records are written. */
  readonly adaptedServices: readonly string[] | null;
  /** What the next service has passed on to its next round; absent before its first round. */
  readonly carried?: unknown;
  /** How often that round has failed; absent if it has not. */
  readonly failureCount?: number;
  /** What did not come along, and what the operator should do about it. */
  readonly notes: readonly string[];
};

/** The input of one round of a service's `restored` hook. */
export type AdaptInput = Pick<RestoreProgress, "origin" | "carried"> & {
  readonly replaced: ReplacedKeys;
};
/** This cluster's own automatic values and listed rows from before the restore, in the order of their keys. */
export type ReplacedKeys = readonly { readonly key: Bytes; readonly value: Bytes }[];
/** The hook runs again if there is `carried`. */
export type AdaptResult = Pick<RestoreProgress, "notes" | "carried">;

/** Holds a `RestoreProgress`, and exists only during a restore. */
export const progressKey = toBytes("restore/progress");
/** Holds the last `RestoreProgress` of a finished restore. */
export const finishedKey = toBytes("restore/finished");
/** Holds the `ReplacedKeys`, and exists only during a restore. The history would not do, because it may be compacted. */
export const replacedKey = toBytes("restore/replaced");
export const indexOffsetKey = toBytes("restore/indexOffset");

export const restoringReason =
  "a restore is in progress: wait for it, or run `dstack-cluster restore` again if it was interrupted";

/** Also true while the member is closed for a recovery. */
export function isRestoring(lookup: Lookup): boolean {
  return lookup(progressKey) !== null || lookup(awaitedRecoveryKey) !== null;
}

export function readProgress(lookup: Lookup, key = progressKey): RestoreProgress | null {
  const stored = lookup(key);
  return stored === null ? null : (JSON.parse(fromUtf8(stored) ?? "") as RestoreProgress);
}

export function readReplaced(lookup: Lookup): ReplacedKeys | null {
  const stored = lookup(replacedKey);
  return stored === null ? null : (JSON.parse(stored) as ReplacedKeys);
}

export function encodeProgress(progress: RestoreProgress): Bytes {
  return toBytes(toUtf8(JSON.stringify(progress)));
}

/**
 * A restored cluster has a new log. Ids and fencing tokens that are made from a log index get this number added, so
 * that they go on above those of the old log. It is 0 in a cluster that was never restored.
 */
export function readIndexOffset(lookup: Lookup): number {
  return Number(lookup(indexOffsetKey) ?? 0);
}
