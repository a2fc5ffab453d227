/** Merges a leader's entries into this replica's log. */
import { isKnownBeginning } from "../state/beginning.ts";
import type { Entry } from "../state/entry.ts";
import type { Hash } from "../state/ids.ts";
import { append, type Position, positionAt, sliceEntries, truncate } from "../state/log.ts";
import { membershipAfter, openMembership } from "../state/membership.ts";
import { emit, type Replica, type Step, stay } from "../state/replica.ts";

/**
 * A log to adopt. `entries` continue the replica's own log up to `last`, and are empty if the replica already has them
 * all.
 */
export type AdoptedLog = { readonly last: Position; readonly entries: readonly Entry[] };

/**
 * Adds `entries`, which follow a position that this log contains. Matching entries are kept, because dropping entries
 * that the leader also has would invalidate earlier acks. Only a real conflict truncates the log, and never at or below
 * the commit index.
 */
export function mergeEntries(replica: Replica, entries: readonly Entry[]): Step {
  const { log } = replica;
  const firstNew = entries.findIndex(
    ({ index, hash }) => index > log.before.index && positionAt(log, index)?.hash !== hash,
  );
  const missing = firstNew < 0 ? [] : entries.slice(firstNew);
  const first = missing[0];
  if (first === undefined) return stay(replica);

  const after = first.index - 1;
  if (after < replica.commitIndex) return haltOnConflict(replica, first.index);
  const kept = truncate(replica.log, after);
  const isTruncated = kept.last.index < replica.log.last.index;
  const membership = isTruncated ? membershipAt(replica, after) : replica.membership;
  return emit(
    { ...replica, log: append(kept, missing), membership: membershipAfter(membership, missing) },
    { kind: "persist", writes: [{ kind: "entries", after, entries: missing }] },
  );
}

/** Truncates the log after `index`, where the adopted log ends. */
export function truncateAfter(replica: Replica, index: number): Step {
  if (index >= replica.log.last.index) return stay(replica);
  if (index < replica.commitIndex) return haltOnConflict(replica, index + 1);
  return emit(
    { ...replica, log: truncate(replica.log, index), membership: membershipAt(replica, index) },
    { kind: "persist", writes: [{ kind: "entries", after: index, entries: [] }] },
  );
}

/** The membership at `index`, which must not be below the snapshot. */
export function membershipAt({ snapshot, log }: Replica, index: number) {
  const from = snapshot?.at.index ?? log.before.index;
  return membershipAfter(openMembership(snapshot), sliceEntries(log, from, index));
}

export function haltOnConflict(replica: Replica, index: number): Step {
  return emit(replica, {
    kind: "halt",
    reason: "invariant",
    detail:
      `the leader's log differs at index ${index}, which is committed here ` +
      `(commit index ${replica.commitIndex}): one of the two logs has lost committed entries`,
  });
}

/** True when this replica committed entries in a cluster that never existed, so that it can follow no other leader. */
export function isOnMadeUpLog(replica: Replica, beginning: Hash): boolean {
  const { view, membership, commitIndex } = replica;
  if (beginning === membership.beginning) return false;
  return !isKnownBeginning(view, membershipAt(replica, commitIndex).beginning);
}

/** Ends this process. The next boot adopts the leader's log, unless this replica has a snapshot of its made-up log. */
export function haltOnMadeUpLog(replica: Replica): Step {
  const { snapshot, membership } = replica;
  const problem =
    `this node's log began with ${membership.beginning}, which the contract does not show: an RPC endpoint gave false data to ` +
    "this node";
  return emit(
    replica,
    snapshot === null
      ? {
          kind: "halt",
          reason: "misled",
          detail: `${problem}; after a restart it will follow the other members`,
        }
      : {
          kind: "halt",
          reason: "invariant",
          detail: `${problem}; erase its data before you restart it`,
        },
  );
}
