/**
 * Acts on a prefix of the log once it is known to be committed. The quorum rule that decides this is `maybeCommit` in
 * replicate.ts.
 */

import { onCheckpointsCommitted } from "../checkpoints/checkpointSignatures.ts";
import type { WriteCommitted } from "../input.ts";
import { isBehindLogLeft, recordInherited } from "../state/forks.ts";
import { positionAt, sliceEntries } from "../state/log.ts";
import { dropReplacedRosters, mayRejoin } from "../state/membership.ts";
import { andThen, emit, type Replica, type Step, stay } from "../state/replica.ts";

/** Moves the commit index up to `index`, never down or past the log, and emits the entries to apply. */
export function commitTo(replica: Replica, index: number): Step {
  const target = Math.min(index, replica.log.last.index);
  if (target <= replica.commitIndex) return stay(replica);
  const entries = sliceEntries(replica.log, replica.commitIndex, target);
  const membership = dropReplacedRosters(replica.membership, target);
  const committed = updateStatus({
    ...recordInherited(replica, entries),
    commitIndex: target,
    membership,
  });
  const applied = emit(committed, { kind: "commit", entries });
  return isReplaced(committed)
    ? andThen(applied, haltIfReplaced)
    : andThen(applied, (current) => onCheckpointsCommitted(current, entries));
}

/**
 * A term has one leader, so an entry with the same index and term is the same entry, and has the same log before it. That holds
 * only for a normal boot that is still in that term: any other may have a log with another beginning.
 */
export function onWriteCommitted(replica: Replica, { index, term }: WriteCommitted): Step {
  const isFollower = replica.status === "normal" && replica.leadership === null;
  const isHeld = positionAt(replica.log, index)?.term === term && replica.promised?.term === term;
  return isFollower && isHeld ? commitTo(replica, index) : stay(replica);
}

/** Call this when the committed part of the log has changed. */
export function haltIfReplaced(replica: Replica): Step {
  if (!isReplaced(replica)) return stay(replica);
  return emit(replica, {
    kind: "halt",
    reason: "replaced",
    detail: "another boot of this member has rejoined: this boot has been replaced",
  });
}

/**
 * A recovering boot becomes normal once it knows that the entry with its key is committed: a quorum that did not
 * include this boot then knows everything that the boot forgot. A newly registered boot is not normal while the log
 * still counts an earlier boot for its member. In that case it must rejoin as well.
 */
export function updateStatus(replica: Replica): Replica {
  const { member, bootKey } = replica.setup.self;
  if (replica.status === "normal") {
    return mayBeAdmitted(replica) ? replica : { ...replica, status: "recovering" };
  }
  const namedAt = replica.membership.namedAt.get(member);
  const isValidBoot = replica.membership.valid.get(member) === bootKey;
  const isValid = isValidBoot && namedAt !== undefined && namedAt <= replica.commitIndex;
  return isValid && !isBehindLogLeft(replica) ? { ...replica, status: "normal" } : replica;
}

/**
 * True if, according to the log, no other boot has counted for the member since the member was last admitted. Also true
 * if a committed entry makes this boot count again. False while the member is suspended.
 */
export function mayBeAdmitted(replica: Replica): boolean {
  if (isBehindLogLeft(replica)) return false;
  const { membership, setup, commitIndex } = replica;
  const { member, bootKey } = setup.self;
  const valid = membership.valid.get(member);
  if (valid === bootKey) return (membership.succeededAt.get(member) ?? 0) <= commitIndex;
  return valid === undefined || !mayRejoin(membership, setup.self);
}

/** True when the log once named this boot, and a committed entry now names another boot for its member. */
function isReplaced({ membership, setup, commitIndex }: Replica): boolean {
  const { member, bootKey } = setup.self;
  const valid = membership.valid.get(member);
  if (valid === undefined || valid === bootKey || mayRejoin(membership, setup.self)) return false;
  return (membership.namedAt.get(member) ?? 0) <= commitIndex;
}
