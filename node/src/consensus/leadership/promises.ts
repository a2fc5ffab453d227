/**
 * A replica's promise to one leader. The replica makes it on `prepare`, and is bound in the same way when it accepts
 * entries.
 */

import { isOvertaken } from "../checkpoints/anchoredLog.ts";
import type { Effect } from "../effect.ts";
import type {
  Claim,
  Fetch,
  Fetched,
  FetchFailed,
  Prepare,
  Refusal,
  RefusalReason,
} from "../message.ts";
import { hashBeginning, isKnownBeginning } from "../state/beginning.ts";
import { type Boot, type Hash, type Mandate, noHash, type Term, term } from "../state/ids.ts";
import { batchAfter, positionAt } from "../state/log.ts";
import { listStillAbsent } from "../state/omissions.ts";
import { hasAbandonedLog, isAbandonedTerm, isTermOfLaterRecovery } from "../state/recoveries.ts";
import {
  andThen,
  becomeFollower,
  buildLogHistory,
  emit,
  type Replica,
  type Step,
  stay,
} from "../state/replica.ts";
import { findMember } from "../state/roster.ts";
import { findPassedOver, isColdStartVoid } from "./voidColdStarts.ts";

/**
 * The reason to refuse `claim`, if any. `behind`: the view must be refreshed first. `unconfirmed`: the chain must
 * confirm the mandate first.
 */
export function refuseClaim(
  replica: Replica,
  from: Boot,
  claim: Claim,
): RefusalReason | "behind" | "unconfirmed" | null {
  return (
    refuseTerm(replica, from, claim) ??
    (claim.kind === "prepare"
      ? (refuseUnconfirmed(replica, claim.mandate) ??
        refuseWhileRecovering(replica, claim.mandate) ??
        refuseVoidColdStart(replica, from, claim.mandate))
      : (refuseLog(replica, claim.mandate, claimedBeginning(claim)) ??
        refuseUnreadColdStart(replica, claim) ??
        refuseOvertaken(replica, claim)))
  );
}

function refuseTerm(replica: Replica, from: Boot, claim: Claim): RefusalReason | "behind" | null {
  const { promised, view } = replica;
  if (isAbandonedTerm(view, claim.term) || hasAbandonedLog(replica))
    return "not-the-leader-by-my-view";
  if (isPromised(replica, from, claim.term)) return null;
  if (view === null || view.mandate < claim.mandate) return "behind";
  const isNamed =
    view.mandate === claim.mandate &&
    view.leader === from.member &&
    view.roster.hash === claim.rosterHash;
  if (!isNamed) return "not-the-leader-by-my-view";
  // A leader whose endpoint made up a recovery must not use up the terms of a true one.
  if (isTermOfLaterRecovery(view, claim.term)) return "not-the-leader-by-my-view";
  // Only the leader that the contract names gets these refusals: it then takes a higher term.
  if (promised === null || promised.term < claim.term) return null;
  return promised.term > claim.term ? "higher-term-promised" : "other-boot-promised";
}

export function isPromised({ promised }: Replica, to: Boot, inTerm: Term): boolean {
  return promised?.term === inTerm && promised.leaderBootKey === to.bootKey;
}

/** The beginning of the leader's log. */
export function claimedBeginning(claim: Exclude<Claim, Prepare>): Hash {
  return claim.kind === "append" ? claim.beginning : claim.membership.beginning;
}

/**
 * Refuses a leader's entries if the `beginning` of its log is missing from this replica's view of the contract. The
 * beginning of this replica's own log is always accepted, because a lagging RPC endpoint may no longer show it.
 */
function refuseLog(
  { view, membership }: Replica,
  claimedMandate: Mandate,
  beginning: Hash,
): RefusalReason | "behind" | null {
  if (beginning === membership.beginning || isKnownBeginning(view, beginning)) return null;
  return view === null || view.mandate < claimedMandate ? "behind" : "unknown-beginning";
}

/** A beginning can be predicted. A leader whose endpoint lies must not commit checkpoints for one that is yet to come. */
function refuseUnreadColdStart({ view }: Replica, claim: Claim): RefusalReason | null {
  const passedOver = claim.kind === "append" ? findPassedOver(claim) : null;
  return passedOver === null || isKnownBeginning(view, passedOver) ? null : "unknown-beginning";
}

/** This disk may be the last one with the anchored log. A snapshot of that log's own past does it no harm. */
function refuseOvertaken(replica: Replica, claim: Exclude<Claim, Prepare>): RefusalReason | null {
  const { anchoredLog, membership, log, commitIndex } = replica;
  if (anchoredLog?.beginning !== membership.beginning) return null;
  const isOwnPast =
    claim.kind === "snapshot-chunk" &&
    (claim.at.index <= commitIndex || positionAt(log, claim.at.index)?.hash === claim.at.hash);
  return !isOwnPast && isOvertaken(replica, claimedBeginning(claim)) ? "unknown-beginning" : null;
}

/**
 * The beginning of a log must not be reverted, and the leader's RPC endpoint may have lied about it. So each member
 * checks for itself that the chain has confirmed the beginning.
 */
function refuseUnconfirmed({ view, log }: Replica, claimedMandate: Mandate): "unconfirmed" | null {
  if (view === null || view.mandate !== claimedMandate || view.confirmed) return null;
  const beginsLog = view.coldMandate === claimedMandate || log.last.index === 0;
  return beginsLog ? "unconfirmed" : null;
}

/**
 * A recovering boot has forgotten its promises. It may promise only in a cold start that names it. Members that are no
 * longer in the roster cannot be named, but their logs may still be needed, so they may promise too.
 */
function refuseWhileRecovering(
  { view, setup, status }: Replica,
  claimedMandate: Mandate,
): RefusalReason | null {
  if (status === "normal") return null;
  if (view?.mandate !== claimedMandate || view.coldMandate !== claimedMandate) return "recovering";
  const listed = findMember(view.roster, setup.self.member);
  const isNamed = listed === undefined || listed.bootKey === setup.self.bootKey;
  return isNamed ? null : "recovering";
}

/** A promise to the boot that a cold start names, in its mandate, would count for that cold start. */
function refuseVoidColdStart(
  replica: Replica,
  from: Boot,
  claimedMandate: Mandate,
): RefusalReason | null {
  const { view, voidBeginnings, setup } = replica;
  if (view === null || findMember(view.roster, from.member)?.bootKey !== from.bootKey) return null;
  if (view.coldMandate === claimedMandate)
    return isColdStartVoid(replica, view) ? "unknown-beginning" : null;
  // A mandate that is borrowed or unrecorded may be that of a cold start which this view does not show.
  if (view.confirmed) return null;
  const fields = { mandate: claimedMandate, roster: view.roster };
  const isVoid = [noHash, ...view.beginnings, ...voidBeginnings].some((former) =>
    voidBeginnings.has(hashBeginning({ ...fields, former }, setup.digest)),
  );
  return isVoid ? "unknown-beginning" : null;
}

/** From now on every lower term, and every other boot in this term, is refused. */
export function promiseTo(replica: Replica, leader: Boot, inTerm: Term): Step {
  if (replica.promised?.term === inTerm) return stay(replica);
  const promised = { term: inTerm, leaderBootKey: leader.bootKey };
  const isOutdated = replica.leadership !== null && replica.leadership.term < inTerm;
  return andThen(isOutdated ? becomeFollower(replica) : stay(replica), (updated) =>
    emit({ ...updated, promised }, { kind: "persist", writes: [{ kind: "promise", promised }] }),
  );
}

export function onPrepare(replica: Replica, from: Boot, prepare: Prepare): Step {
  const { status, log, membership, commitIndex, view } = replica;
  // A promise is repeated even after the view has moved on, perhaps to another cold start.
  const isInView = view?.mandate === prepare.mandate && view.roster.hash === prepare.rosterHash;
  const stillAbsent = isInView ? listStillAbsent(replica) : [];
  return emit(replica, {
    kind: "send",
    to: from,
    after: "durable",
    message: {
      kind: "promise",
      term: prepare.term,
      status,
      last: log.last,
      beginning: membership.beginning,
      commitIndex,
      ...buildLogHistory(replica),
      ...(stillAbsent.length === 0 ? {} : { stillAbsent }),
    },
  });
}

export function sendRefusal(
  { promised }: Replica,
  to: Boot,
  inTerm: Term,
  reason: RefusalReason,
): Effect {
  const promisedTerm = promised?.term ?? term(0);
  const message: Refusal = { kind: "refusal", term: inTerm, reason, promisedTerm };
  return { kind: "send", to, message, after: "durable" };
}

/** Sends entries of this replica's log to the leader that it has made its promise to. */
export function onFetch(replica: Replica, from: Boot, { term: inTerm, after }: Fetch): Step {
  const { log, setup } = replica;
  const hasPosition = positionAt(log, after.index)?.hash === after.hash;
  const message: Fetched | FetchFailed = hasPosition
    ? {
        kind: "fetched",
        term: inTerm,
        after,
        entries: batchAfter(log, after.index, setup.batchBytesMax),
      }
    : { kind: "fetch-failed", term: inTerm };
  return emit(replica, { kind: "send", to: from, message, after: "durable" });
}
