/**
 * Acts on a prefix of the log once it is known to be committed. The quorum rule that decides this is `maybeCommit` in
 * replicate.ts.
 */

import { onCheckpointsCommitted } from "../checkpoints/checkpointSignatures.ts";
import type { WriteCommitted } from "../input.ts";
import { recordInherited } from "../state/forks.ts";
import { positionAt, sliceEntries } from "../state/log.ts";
import { dropReplacedRosters } from "../state/membership.ts";
import { andThen, emit, type Replica, type Step, stay } from "../state/replica.ts";
import { haltIfReplaced, isReplaced, updateStatus } from "./bootStatus.ts";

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
 * Commits an entry because the response to a forwarded write reports its commit (5.9).
 *
 * A term has one leader, so an entry with the same index and term is the same entry, and has the same log before it. That holds
 * only for a normal boot that is still in that term: any other may have a log with another beginning.
 */
export function onWriteCommitted(replica: Replica, { index, term }: WriteCommitted): Step {
  const isFollower = replica.status === "normal" && replica.leadership === null;
  const isHeld = positionAt(replica.log, index)?.term === term && replica.promised?.term === term;
  return isFollower && isHeld ? commitTo(replica, index) : stay(replica);
}
