/**
 * Membership changes, which the leader requests one at a time
 * (protocol.md, "Changing the members").
 *
 * Safety depends on the joint quorums of step 4b. Every change can finish because there is only one
 * at a time, by an active leader, on a roster that the chain will not revert, and among members that can read the result.
 */
import type { Effect } from "../effect.ts";
import type { ContractView } from "../state/contractView.ts";
import type { MemberId } from "../state/ids.ts";
import { isQuorumOfEach, quorumSize } from "../state/quorum.ts";
import { asLeader, emit, type Leading, type Replica, type Step, stay } from "../state/replica.ts";
import type { Member } from "../state/roster.ts";
import { listExpecting } from "./expectedChanges.ts";
import { findRemovalCertificate, isAbsentFor, isLeaving } from "./removals.ts";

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
    nextAdmission(replica, leadership, view, responsiveMembers) ??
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
  // Return early: each tick calls this, and there is hardly ever a member to remove.
  if (view.revoked.length + view.departing.length + leadership.consents.length === 0) return null;
  const { self } = replica.setup;
  const live = caughtUpMembers(replica, leadership, responsiveMembers);
  const removable = view.roster.members.filter(
    ({ id }) => id !== self.member && hasQuorumWithout(view, live, id),
  );
  const findIn = (leaving: readonly MemberId[]) =>
    removable.find(
      (member) =>
        leaving.includes(member.id) && canFinish(replica, view, responsiveMembers, member),
    );
  const member = findIn(view.revoked) ?? findIn(view.departing);
  if (member !== undefined) return { kind: "remove", mandate: view.mandate, member: member.id };
  const certificates = removable.map(({ id }) =>
    findRemovalCertificate(replica, leadership, view, id),
  );
  return certificates.find((effect) => effect !== null) ?? null;
}

/**
 * True if the members that respond, and that will be able to read the new roster, are a quorum before and after the
 * change.
 *
 * @param changing the node to admit, or the member to remove
 */
function canFinish(
  replica: Replica,
  { roster }: ContractView,
  responsiveMembers: ReadonlySet<MemberId>,
  changing: Member,
): boolean {
  const others = roster.members.filter(({ id }) => id !== changing.id);
  const isAdmission = others.length === roster.members.length;
  const after = { ...roster, members: isAdmission ? [...others, changing] : others };
  const able = [...listExpecting(replica, changing.slot)].filter(
    (id) => responsiveMembers.has(id) || (isAdmission && id === changing.id),
  );
  return isQuorumOfEach([roster, after], new Set(able));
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
  const silentNode = pending.find(({ id }) => isAbsentFor(replica, id, timeoutMs));
  return silentNode === undefined ? null : { kind: "remove", mandate, member: silentNode.id };
}

/**
 * A learner has caught up when it holds all entries committed one suspicion time ago. It must still run the boot that
 * it registered: that boot has never lost any state, so it may count towards a quorum at once.
 */
function nextAdmission(
  replica: Replica,
  { progress, catchUpGoal, startIndex }: Leading,
  view: ContractView,
  responsiveMembers: ReadonlySet<MemberId>,
): Effect | null {
  const { nowMs, setup, refusedBoots } = replica;
  const ready = view.pending.find((node) => {
    const { id, bootKey } = node;
    const learner = progress.get(bootKey);
    if (learner === undefined || learner.boot.member !== id || refusedBoots.has(bootKey))
      return false;
    const isLive = nowMs - learner.ackedMs < setup.suspectAfterMs;
    const hasCaughtUp = learner.matchIndex >= Math.max(startIndex, catchUpGoal.index);
    return isLive && hasCaughtUp && canFinish(replica, view, responsiveMembers, node);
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
