/**
 * Cold start planning: decides whether a leader without a quorum needs a cold start, and which boots it names. stepDown.ts
 * calls it, and sends the request. takeover.ts carries the cold start out.
 *
 * A restarted member counts only once a quorum has let it rejoin. If too many members have restarted, no such quorum is left,
 * and no leader can help. So the leader asks the contract to name the running boots as a new beginning, in which they all count.
 * Their disks are then the only record of what was acknowledged, and a host may have put an old one back. That is why the leader
 * asks only if no normal quorum can remain (10.2), and waits for every member's disk (10.3). The rest of this file handles the
 * exceptions: silent members that it may omit, and rosters of an uncommitted change, which must take part too.
 *
 * The numbers refer to the rules in protocol.md.
 */

import type { ColdStart } from "../effect.ts";
import { isBegunBy, isKnownBeginning } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import { greatestLog, type LogSummary } from "../state/greatestLog.ts";
import { type Boot, excusedBoot, type Hash, isPlaceholder } from "../state/ids.ts";
import { isGreater, origin } from "../state/log.ts";
import { isValidVoter, noMembership } from "../state/membership.ts";
import { quorumSize } from "../state/quorum.ts";
import { asCandidate, type Leadership, type Replica } from "../state/replica.ts";
import { findMember, type Member, type Roster } from "../state/roster.ts";
import { findBlockingDisks } from "./damagedDisks.ts";
import { listDispensable, listOmissible } from "./omissibleMembers.ts";
import { choosePlaceholder, listSilent } from "./omittedMembers.ts";
import { type Candidate, listResponding } from "./peers.ts";
import { hasWaited, timeoutsWithVotes } from "./resignation.ts";
import { distinctRosters } from "./takeover.ts";

export type NoColdStartReason =
  | "leader-revoked"
  | "quorum-possible"
  | "members-missing"
  | "disks-damaged"
  | "last-cold-start-unread"
  | "own-log-unknown"
  | "boots-already-named";

/** The leader stops waiting for a silent member after this many suspicion times, if the cold start mode allows that. */
const silenceTimeouts = 5;

/** The cold start that this leader should request, or the reason why there is none. */
export function planColdStart(
  replica: Replica,
  view: ContractView,
  leadership: Leadership,
): ColdStart | { readonly kind: "none"; readonly reason: NoColdStartReason } {
  const { setup, membership } = replica;
  const none = (reason: NoColdStartReason) => ({ kind: "none", reason }) as const;
  // From a revoked leader, the contract accepts only a hand-over.
  if (view.revoked.includes(setup.self.member)) return none("leader-revoked");

  const rosters = listRostersInPlay(replica, view);
  const responding = listResponding(replica, view.roster);
  const former = findGreatestBeginning(replica, view, responding);
  // After two cold starts in a row, the log may contain the first, although the second does not descend from it. The second
  // can then never be carried out (10.9).
  const isOtherBeginning =
    isInColdStart(leadership) &&
    leadership.stage === "gathering" &&
    !isBegunBy(view, former, setup.digest);
  // An ordinary term trusts no disk, so it is preferred while it may succeed (10.2).
  if (!isOtherBeginning && rosters.every((roster) => mayHaveQuorum(replica, leadership, roster)))
    return none("quorum-possible");
  // An acknowledged write may be on a missing member's disk alone (10.3, 10.13).
  if (!rosters.every((roster) => haveEnoughResponded(replica, leadership, roster)))
    return none("members-missing");
  // It may also have been on the damaged disks alone (10.11).
  if (findBlockingDisks(replica).length > 0) return none("disks-damaged");
  // A member that misses a cold start cannot say whom it omitted (15.3). The next one needs its endpoint anyway.
  const informed = responding.filter(({ mandate }) => mandate >= view.coldMandate);
  if (informed.length < quorumSize(view.roster.members.length))
    return none("last-cold-start-unread");
  // The contract requires the leader's own boot. With a made-up log, naming it would only use up a permit (10.13).
  if (setup.coldStart === "all" && !isKnownBeginning(view, membership.beginning))
    return none("own-log-unknown");

  const named = [setup.self, ...chooseBoots(replica, view.roster, rosters)];
  const boots = new Map(named.map(({ member, bootKey }) => [member, bootKey]));
  const bootKeys = view.roster.members.map(
    ({ id }) => boots.get(id) ?? choosePlaceholder(replica, id),
  );
  const request: ColdStart = { kind: "cold-start", mandate: view.mandate, former, bootKeys };
  // The leader keeps asking these boots for promises until the mandate ends (10.3).
  if (isInColdStart(leadership) && !isOtherBeginning && namesSameBoots(request, leadership))
    return none("boots-already-named");
  return request;
}

/** Once it is active, the leader of a cold start is like any other. It may even need the same boots to start again. */
export function isInColdStart({ cold, stage }: Leadership): boolean {
  return cold && stage !== "active";
}

/** The beginning of the greatest log that a report or a promise shows. The cold start continues that log (10.3). */
function findGreatestBeginning(
  replica: Replica,
  view: ContractView,
  responding: readonly Candidate[],
): Hash {
  const { last, membership } = greatestKnownLog(replica);
  const { beginning, superseded = [] } = membership;
  // The greatest log may come from a boot that is not in the contract.
  const promised = [...(asCandidate(replica)?.promises.values() ?? [])]
    .map(({ promise }) => promise)
    .filter((promise) => isKnownBeginning(view, promise.beginning));
  const known = { last, beginning, superseded };
  return greatestLog<LogSummary>([known, ...responding, ...promised]).beginning;
}

/**
 * A suspended member that responds is named only if the others are not enough. It may be failing still, and would then
 * hold up the cold start.
 */
function chooseBoots(replica: Replica, roster: Roster, inPlay: readonly Roster[]): readonly Boot[] {
  const suspended = listDispensable(replica);
  const areOthersEnough = inPlay.every((one) => {
    const others = one.members.filter(({ id }) => !suspended.includes(id));
    const silent = listSilent({ ...one, members: others }, listAbleToPromise(replica, one));
    return silent.length === 0 && others.length >= quorumSize(one.members.length);
  });
  const boots = listAbleToPromise(replica, roster).map(({ boot }) => boot);
  return areOthersEnough ? boots.filter(({ member }) => !suspended.includes(member)) : boots;
}

/** While a membership change is not committed, a leader also needs the members of the previous rosters. */
export function listRostersInPlay(replica: Replica, view: ContractView): readonly Roster[] {
  const best = greatestKnownLog(replica);
  const isBehind = listResponding(replica, view.roster).some(({ last }) =>
    isGreater(last, best.last),
  );
  // A member with a greater log may know newer rosters, unless the promises received already show which members are
  // needed.
  const isUnsure = isBehind && (asCandidate(replica)?.provisionalLog ?? null) === null;
  const loggedRosters = isUnsure ? [] : best.membership.rosters.map(({ roster }) => roster);
  return distinctRosters([view.roster, ...loggedRosters]);
}

export function namesSameBoots({ bootKeys }: ColdStart, { roster }: Leadership): boolean {
  return roster.members.every(({ bootKey }, position) => bootKey === bootKeys[position]);
}

/** True while the members that are normal or silent form a quorum. */
export function mayHaveQuorum(replica: Replica, leadership: Leadership, roster: Roster): boolean {
  // A member that has not seen the mandate yet may be normal in it, as a newly registered member is.
  const responding = listResponding(replica, roster);
  const notCounting = responding.filter(
    (candidate) =>
      candidate.mandate >= leadership.mandate &&
      !isWaitingForReceipt(replica, candidate) &&
      (candidate.status === "recovering" || isReplaced(replica, leadership.roster, candidate)),
  );
  const { length } = roster.members;
  const abandonedCount = countAbandoned(replica, leadership, roster, responding);
  return length - abandonedCount - notCounting.length >= quorumSize(length);
}

/** Before any cold start, the contract lists only boots that have registered. Such a boot is normal once it knows that. */
function isWaitingForReceipt({ view }: Replica, { boot, last }: Candidate): boolean {
  if (view?.coldMandate !== 0 || last.index > 0) return false;
  return findMember(view.roster, boot.member)?.bootKey === boot.bootKey;
}

/**
 * How many silent members the leader no longer waits for, so that the cluster can recover when a member is permanently
 * down. With `majority` it waits for some time first, because the silent members may be a quorum that this leader cannot
 * reach, and that is about to elect another leader. The members in a permit are never a quorum.
 */
function countAbandoned(
  replica: Replica,
  leadership: Leadership,
  roster: Roster,
  responding: readonly Candidate[],
): number {
  const isMajority = replica.setup.coldStart === "majority";
  const isOverdue =
    hasWaitedForSilent(replica, leadership) &&
    (!isMajority || hasWaited(replica, leadership, timeoutsWithVotes));
  const omissible = listOmissible(replica, roster, responding, isOverdue);
  const isUnnamed = ({ bootKey }: Member) =>
    isMajority ? bootKey === excusedBoot : isPlaceholder(bootKey);
  const excused = isInColdStart(leadership)
    ? leadership.roster.members.filter(isUnnamed).map(({ id }) => id)
    : [];
  const silent = listSilent(roster, responding);
  return silent.filter((id) => omissible.includes(id) || excused.includes(id)).length;
}

/** A silent member may only be slow to connect, and its disk may hold writes that the others have lost. */
function hasWaitedForSilent({ setup, nowMs }: Replica, { sinceMs }: Leadership): boolean {
  return nowMs - sinceMs >= setup.suspectAfterMs * silenceTimeouts;
}

/** The promise of a boot with a made-up log would not count. */
export function listAbleToPromise(replica: Replica, roster: Roster): readonly Candidate[] {
  return listResponding(replica, roster).filter(({ hasKnownBeginning }) => hasKnownBeginning);
}

function haveEnoughResponded(replica: Replica, leadership: Leadership, roster: Roster): boolean {
  const responding = listAbleToPromise(replica, roster);
  const omitted = listOmissible(
    replica,
    roster,
    responding,
    hasWaitedForSilent(replica, leadership),
  );
  const { length } = roster.members;
  return responding.length >= Math.max(length - omitted.length, quorumSize(length));
}

/** Decides by the greater of the two logs, because a boot that is ahead of this replica may know a newer membership. */
export function isReplaced(
  replica: Replica,
  roster: Roster,
  { boot, last, commitIndex }: Candidate,
): boolean {
  const best = greatestKnownLog(replica);
  const committed = Math.max(best.committed, commitIndex);
  return !isGreater(last, best.last) && !isValidVoter(best.membership, roster, boot, committed);
}

/**
 * The log that the promises received so far would select if their boots were valid. If there is no such log, this
 * replica's own log, which may hold entries that were never committed.
 */
function greatestKnownLog({ log, membership, view, commitIndex, leadership }: Replica) {
  const provisionalLog = asCandidate({ leadership })?.provisionalLog ?? null;
  const isOwnBeginningKnown = isKnownBeginning(view, membership.beginning);
  return (
    provisionalLog ??
    (isOwnBeginningKnown
      ? { membership, last: log.last, committed: commitIndex }
      : { membership: noMembership, last: origin, committed: 0 })
  );
}
