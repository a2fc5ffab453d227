/**
 * Gets unrecorded elections onto the chain, oldest first (protocol.md, 13.4 and 13.5).
 *
 * A member that can read the contract submits the certificate until the contract has recorded it. If the certificate's
 * deadline is near, the member votes again with a later deadline, and each member that has accepted the election joins.
 */
import type { Election, NoConfidence } from "../message.ts";
import type { ContractView } from "../state/contractView.ts";
import { listUnrecorded, type Renewal } from "../state/elections.ts";
import type { Mandate, MemberId } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import { andThen, emit, type Replica, type Step, stay } from "../state/replica.ts";
import { findMember } from "../state/roster.ts";
import { cannotReadChain } from "./borrowedView.ts";
import {
  deadlineMarginSeconds,
  deadlineSecondsMax,
  handOverWaitMs,
  recastMs,
  resubmitMs,
  sendToMembers,
  submitTurnMs,
} from "./noConfidence.ts";

/** The time until the deadline of a renewed certificate. */
const renewalSeconds = 120;

export function recordingTick(replica: Replica): Step {
  const { elections, view, setup, nowMs } = replica;
  const [election] = listUnrecorded(elections);
  if (election === undefined || view === null || cannotReadChain(replica)) return stay(replica);
  // The members may go by an earlier mandate than this one has read (13.8). The contract would refuse their elections.
  if (election.mandate < (elections.chainView?.mandate ?? 0)) return stay(replica);
  const turn = view.roster.members.findIndex(({ id }) => id === setup.self.member);
  if (turn < 0) return stay(replica);
  const { mandate, successor, deadline, signatures } = election;
  const attempt = elections.attempt?.mandate === mandate ? elections.attempt : null;
  const withAttemptIn = (delayMs: number): Replica => ({
    ...replica,
    elections: { ...elections, attempt: { ...attempt, mandate, dueMs: nowMs + delayMs } },
  });
  if (attempt === null)
    return stay(withAttemptIn(waitForHandOverMs(replica, election) + turn * submitTurnMs));
  if (nowMs < attempt.dueMs) return stay(replica);
  const attempted = withAttemptIn(resubmitMs);
  if (needsRenewal(replica, view, election)) {
    return andThen(startRenewal(attempted, election), (next) => maybeVoteOnChain(next, election));
  }
  return emit(attempted, {
    kind: "submit-no-confidence",
    mandate,
    successor,
    deadline,
    signatures,
  });
}

/** A leader that has just resigned has sent a handover, which has the same result as its certificate. */
function waitForHandOverMs({ suspicion, nowMs }: Replica, election: Election): number {
  const hasResigned = election.signatures.some(({ member }) => member === election.leader);
  if (!hasResigned || suspicion.mandate !== election.mandate + 1) return 0;
  return Math.max(0, suspicion.mandateSeenMs + handOverWaitMs - nowMs);
}

function needsRenewal({ wallMs }: Replica, { revoked }: ContractView, election: Election): boolean {
  const isExpiring = election.deadline < wallMs / 1_000 + deadlineMarginSeconds;
  return isExpiring || election.signatures.some(({ member }) => revoked.includes(member));
}

/** Each attempt has a later deadline than the previous one, so that members whose votes were lost sign again. */
function startRenewal(replica: Replica, election: Election): Step {
  const seconds = Math.floor(replica.wallMs / 1_000);
  const previous = findRenewal(replica, election.mandate)?.deadline ?? 0;
  return signAgain(replica, election, Math.max(seconds + renewalSeconds, previous + 1));
}

/**
 * Too few members may have accepted the election to sign it again. The others are still in its mandate, and may need
 * this member's vote to end it. On the chain, single votes add up whichever successor they name.
 */
function maybeVoteOnChain(replica: Replica, { mandate, leader, successor }: Election): Step {
  const { elections, setup, nowMs, view } = replica;
  const { attempt } = elections;
  if (attempt === null) return stay(replica);
  const withVoteIn = (delayMs: number): Replica => ({
    ...replica,
    elections: { ...elections, attempt: { ...attempt, voteDueMs: nowMs + delayMs } },
  });
  if (attempt.voteDueMs === undefined) return stay(withVoteIn(setup.voteFallbackMs));
  if (nowMs < attempt.voteDueMs) return stay(replica);
  // Revoked members count for the quorum that serves, but cannot vote. A handover has the election's result without them.
  if (leader === setup.self.member && (view?.revoked.length ?? 0) > 0)
    return emit(withVoteIn(recastMs), { kind: "hand-over", mandate, successor });
  return emit(withVoteIn(recastMs), { kind: "cast-vote", mandate, successor, noConfidence: true });
}

/** Ignores a renewal from before the clock was set back: the other members would refuse its deadline. */
function findRenewal({ elections, wallMs }: Replica, mandate: Mandate): Renewal | undefined {
  const renewal = elections.renewals.get(mandate);
  const latest = wallMs / 1_000 + deadlineSecondsMax;
  return renewal !== undefined && renewal.deadline <= latest ? renewal : undefined;
}

function signAgain(replica: Replica, election: Election, deadline: number): Step {
  const { mandate, leader, successor } = election;
  const renewing = withRenewal(replica, mandate, { deadline, signatures: new Map() });
  return emit(renewing, { kind: "sign-vote", mandate, leader, successor, deadline });
}

function withRenewal(replica: Replica, mandate: Mandate, renewal: Renewal): Replica {
  const renewals = new Map(replica.elections.renewals).set(mandate, renewal);
  return { ...replica, elections: { ...replica.elections, renewals } };
}

/** The accepted election that this vote repeats, if any. */
export function findElection({ elections }: Replica, vote: NoConfidence): Election | undefined {
  return elections.accepted.find(
    ({ mandate, successor }) => mandate === vote.mandate && successor === vote.successor,
  );
}

export function onRenewalSigned(replica: Replica, election: Election, vote: NoConfidence): Step {
  const { view, setup } = replica;
  if (view === null) return stay(replica);
  const signed = addSignature(replica, election, setup.self.member, vote);
  return emit(signed, ...sendToMembers(replica, view, vote));
}

export function onRenewalVote(
  replica: Replica,
  election: Election,
  voter: MemberId,
  vote: NoConfidence,
): Step {
  const { view, setup, wallMs } = replica;
  const isMember = (id: MemberId) => view !== null && findMember(view.roster, id) !== undefined;
  if (!isMember(voter) || !isMember(setup.self.member)) return stay(replica);
  const seconds = Math.floor(wallMs / 1_000);
  if (vote.deadline < seconds || vote.deadline > seconds + deadlineSecondsMax) return stay(replica);
  const isLater = vote.deadline > (findRenewal(replica, vote.mandate)?.deadline ?? 0);
  return andThen(isLater ? signAgain(replica, election, vote.deadline) : stay(replica), (joined) =>
    stay(addSignature(joined, election, voter, vote)),
  );
}

/** Replaces the election's certificate once a quorum has signed the new deadline. */
function addSignature(
  replica: Replica,
  election: Election,
  voter: MemberId,
  { mandate, deadline, signature }: NoConfidence,
): Replica {
  const { view } = replica;
  const renewal = findRenewal(replica, mandate);
  if (view === null || renewal?.deadline !== deadline) return replica;
  const collected = new Map(renewal.signatures).set(voter, signature);
  const updated = withRenewal(replica, mandate, { deadline, signatures: collected });
  const signatures = view.roster.members.flatMap(({ id: member }) => {
    const signed = view.revoked.includes(member) ? undefined : collected.get(member);
    return signed === undefined ? [] : [{ member, signature: signed }];
  });
  if (signatures.length !== quorumSize(view.roster.members.length)) return updated;
  const accepted = updated.elections.accepted.map((other) =>
    other === election ? { ...election, deadline, signatures } : other,
  );
  const attempt = needsRenewal(replica, view, election) ? null : updated.elections.attempt;
  return { ...updated, elections: { ...updated.elections, accepted, attempt } };
}
