/**
 * Membership changes, which the leader requests one at a time
 * (protocol.md, "Changing the members").
 *
 * Safety depends on the joint quorums of step 4b. Every change can finish because there is only one
 * at a time, by an active leader, on a roster that the chain will not revert.
 */
import type { Effect } from "../effect.ts";
import type { ContractView } from "../state/contractView.ts";
import type { MemberId } from "../state/ids.ts";
import { isQuorumOfEach, quorumSize } from "../state/quorum.ts";
import { asLeader, emit, type Leading, type Replica, type Step, stay } from "../state/replica.ts";
import { findRemovalCertificate, isLeaving, isSilentFor } from "./removals.ts";

/** A pending node is withdrawn after it has been silent for this many suspicion times. */
const pendingTimeouts = 3_600;

/** @param responsiveMembers members that count towards a quorum and responded recently, including this leader */
export function changeMembers(replica: Replica, responsiveMembers: ReadonlySet<MemberId>): Step {
  const { leadership, view, nowMs, setup } = replica;
  if (leadership?.stage !== "active" || view === null || !view.confirmed) return stay(replica);
  if (view.mandate !== leadership.mandate || view.roster.hash !== leadership.roster.hash)
    return stay(replica);
  if (!isQuorumOfEach([view.roster], responsiveMembers)) return stay(replica);
  if (nowMs - leadership.changeRequestedMs < setup.suspectAfterMs * 2) return stay(replica);
  const change =
    nextRemoval(replica, leadership, view, responsiveMembers) ??
    nextAdmission(replica, leadership, view) ??
    nextWithdrawal(replica, view);
  if (change === null) return stay(replica);
  return emit({ ...replica, leadership: { ...leadership, changeRequestedMs: nowMs } }, change);
}

/** True when this leader itself must be removed, which only another leader can do. */
export function mustLeave({ view, setup, refusedBoots }: Replica): boolean {
  const { member, bootKey } = setup.self;
  return view !== null && (isLeaving(view, member) || refusedBoots.has(bootKey));
}

/**
 * Removes revoked members first, then departing members, then members whose removal a quorum has signed. A member is
 * not removed if the remaining members would lack a quorum that is responsive and holds all committed entries: a cold
 * start of the remaining members could not detect that entries are missing.
 */
function nextRemoval(
  replica: Replica,
  leadership: Leading,
  view: ContractView,
  responsiveMembers: ReadonlySet<MemberId>,
): Effect | null {
  const { self } = replica.setup;
  const live = caughtUpMembers(replica, leadership, responsiveMembers);
  const removable = view.roster.members
    .map(({ id }) => id)
    .filter((id) => id !== self.member && hasQuorumWithout(view, live, id));
  const member =
    removable.find((id) => view.revoked.includes(id)) ??
    removable.find((id) => view.departing.includes(id));
  if (member !== undefined) return { kind: "remove", mandate: view.mandate, member };
  const certificates = removable.map((id) => findRemovalCertificate(replica, leadership, view, id));
  return certificates.find((effect) => effect !== null) ?? null;
}

/** The responsive members that hold all entries committed one suspicion time ago. */
function caughtUpMembers(
  { setup }: Replica,
  { progress, catchUpGoal, startIndex }: Leading,
  responsiveMembers: ReadonlySet<MemberId>,
): ReadonlySet<MemberId> {
  const caughtUp = [...progress.values()]
    .filter(({ matchIndex }) => matchIndex >= Math.max(startIndex, catchUpGoal.index))
    .map(({ boot }) => boot.member);
  return new Set([setup.self.member, ...caughtUp].filter((id) => responsiveMembers.has(id)));
}

function hasQuorumWithout(
  { roster }: ContractView,
  live: ReadonlySet<MemberId>,
  member: MemberId,
): boolean {
  const remaining = roster.members.filter(({ id }) => id !== member);
  return remaining.filter(({ id }) => live.has(id)).length >= quorumSize(remaining.length);
}

/** A pending node occupies a slot in the contract, and its machine may be permanently down. */
function nextWithdrawal(replica: Replica, { mandate, pending }: ContractView): Effect | null {
  const timeoutMs = replica.setup.suspectAfterMs * pendingTimeouts;
  const silentNode = pending.find(({ id }) => isSilentFor(replica, id, timeoutMs));
  return silentNode === undefined ? null : { kind: "remove", mandate, member: silentNode.id };
}

/**
 * A learner has caught up when it holds all entries committed one suspicion time ago. It must still run the boot that
 * it registered: that boot has never lost any state, so it may count towards a quorum at once.
 */
function nextAdmission(
  { nowMs, setup, refusedBoots }: Replica,
  { progress, catchUpGoal, startIndex }: Leading,
  view: ContractView,
): Effect | null {
  const ready = view.pending.find(({ id, bootKey }) => {
    const learner = progress.get(bootKey);
    if (learner === undefined || learner.boot.member !== id || refusedBoots.has(bootKey))
      return false;
    const isLive = nowMs - learner.ackedMs < setup.suspectAfterMs;
    return isLive && learner.matchIndex >= Math.max(startIndex, catchUpGoal.index);
  });
  if (ready === undefined) return null;
  return { kind: "admit", mandate: view.mandate, member: ready.id, bootKey: ready.bootKey };
}

/** Learners must reach this index: the commit index, sampled again every suspicion time. */
export function updateCatchUpGoal(replica: Replica): Replica {
  const { nowMs, setup, commitIndex } = replica;
  const leadership = asLeader(replica);
  if (leadership === null || nowMs - leadership.catchUpGoal.sinceMs < setup.suspectAfterMs)
    return replica;
  return {
    ...replica,
    leadership: { ...leadership, catchUpGoal: { index: commitIndex, sinceMs: nowMs } },
  };
}
