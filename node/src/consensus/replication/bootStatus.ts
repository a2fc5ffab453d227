/**
 * Decides whether this boot counts towards a quorum (protocol.md, 3.7, 3.8 and section 7).
 *
 * A member that restarts may have an old disk, and so may have forgotten its promises and acknowledgements. Each start
 * is therefore a new boot with a new key, and the log names one _valid_ boot for each member. A new boot is `recovering`
 * until it knows that the entry which names it is committed. The quorum of that entry did not include the boot, so that
 * quorum remembers all that the boot forgot.
 */
import { isBehindLogLeft } from "../state/forks.ts";
import { mayRejoin } from "../state/membership.ts";
import { emit, type Replica, type Step, stay } from "../state/replica.ts";

/** Call this when the log or its commit index has changed. */
export function updateStatus(replica: Replica): Replica {
  if (replica.status === "normal")
    return mayBeAdmitted(replica) ? replica : { ...replica, status: "recovering" };
  return hasRejoined(replica) ? { ...replica, status: "normal" } : replica;
}

/** Whether a committed entry names this boot as its member's valid one (3.8, 7.5). */
function hasRejoined(replica: Replica): boolean {
  const { member, bootKey } = replica.setup.self;
  if (replica.membership.valid.get(member) !== bootKey || isBehindLogLeft(replica)) return false;
  const namedAt = replica.membership.namedAt.get(member);
  return namedAt !== undefined && namedAt <= replica.commitIndex;
}

/** Whether this boot can be normal without a further rejoin, as a boot that has registered itself usually can (3.7). */
export function mayBeAdmitted(replica: Replica): boolean {
  if (isBehindLogLeft(replica)) return false;
  const { membership, setup, commitIndex } = replica;
  const { member, bootKey } = setup.self;
  const valid = membership.valid.get(member);
  // The log does not know the member yet, so no other boot can have counted for it.
  if (valid === undefined) return true;
  // If this boot has taken another's place, the entry that says so must be committed (3.8).
  if (valid === bootKey) return (membership.succeededAt.get(member) ?? 0) <= commitIndex;
  // A boot that is new to the log, or suspended, has to rejoin (3.7, 15.4). Any other has a successor, and `haltIfReplaced` ends it.
  return !mayRejoin(membership, setup.self);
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

/** Whether the log once named this boot, and a committed entry now names another boot for its member (7.6). */
export function isReplaced({ membership, setup, commitIndex }: Replica): boolean {
  const { member, bootKey } = setup.self;
  const valid = membership.valid.get(member);
  if (valid === undefined || valid === bootKey || mayRejoin(membership, setup.self)) return false;
  return (membership.namedAt.get(member) ?? 0) <= commitIndex;
}
