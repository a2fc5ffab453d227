/**
 * How replicas agree on a leader before the contract names it (protocol.md, 13.1 to 13.3 and 13.7). They accept a
 * certificate that the chain is slow to record, and pass it on. recording.ts gets it onto the chain.
 *
 * These handlers change only `replica.elections`. step.ts then derives the view from that.
 */
import type { Effect } from "../effect.ts";
import type { Election, ElectionReport, RecordedLeader } from "../message.ts";
import type { ContractView } from "../state/contractView.ts";
import {
  findRecordedLeader,
  isSameLeader,
  listUnrecorded,
  resultOfElection,
  unrecordedMax,
} from "../state/elections.ts";
import type { Boot } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import { andThen, emit, type Peer, type Replica, type Step, stay } from "../state/replica.ts";
import { findMember } from "../state/roster.ts";
import {
  cannotReadChain,
  findReadToShare,
  isOutvoted,
  needsPeerReads,
  onPeerRead,
} from "./borrowedView.ts";
import { findVoteQuorum, resubmitMs } from "./noConfidence.ts";

/** Peers that seem to know the unrecorded elections are sent them only once in this many suspicion times. */
const repeatTimeouts = 10;

/** Accepts the certificate for the current mandate once the contract has had `chainWaitMs` to record it. */
export function maybeAcceptCertificate(replica: Replica): Step {
  const { setup, view, suspicion, elections, nowMs } = replica;
  if (suspicion.quorumMs === null || view === null || view.leader === null) return stay(replica);
  if (setup.chainWaitMs === null) return stay(replica);
  if (nowMs - suspicion.quorumMs < setup.chainWaitMs) return stay(replica);
  const votes = findVoteQuorum(suspicion, view) ?? [];
  const firstVote = votes[0]?.[1];
  if (firstVote === undefined) return stay(replica);
  const election: Election = {
    mandate: view.mandate,
    leader: view.leader,
    successor: firstVote.successor,
    deadline: firstVote.deadline,
    signatures: votes.map(([member, { signature }]) => ({ member, signature })),
  };
  const unrecorded = [...listUnrecorded(elections), election];
  if (!isAcceptable(view, election) || unrecorded.length > unrecordedMax) return stay(replica);
  // If this member has just submitted the certificate, its transaction may still be waiting for a block.
  const wasSubmitted =
    unrecorded.length === 1 &&
    Number.isFinite(suspicion.submittedMs) &&
    suspicion.cause !== "resigned";
  const attempt = wasSubmitted
    ? { mandate: view.mandate, dueMs: suspicion.submittedMs + resubmitMs }
    : elections.attempt;
  return accept({ ...replica, elections: { ...elections, attempt } }, unrecorded);
}

/** True if the contract would accept these voters and this successor. */
function isAcceptable({ roster, revoked }: ContractView, election: Election): boolean {
  const eligible = roster.members.map(({ id }) => id).filter((id) => !revoked.includes(id));
  const voters = eligible.filter((id) => election.signatures.some(({ member }) => member === id));
  return (
    eligible.includes(election.successor) && voters.length >= quorumSize(roster.members.length)
  );
}

/** Replaces the unrecorded elections, and sends the new ones to all peers. */
function accept(replica: Replica, unrecorded: readonly Election[]): Step {
  const { elections } = replica;
  const [first, last] = [unrecorded[0], unrecorded.at(-1)];
  if (first === undefined || last === undefined) return stay(replica);
  const recorded = elections.accepted.filter(({ mandate }) => mandate < first.mandate);
  const updated = {
    ...elections,
    accepted: [...recorded, ...unrecorded],
    // These signatures may be for elections that were just replaced.
    renewals: new Map(),
    repeatedMs: Number.NEGATIVE_INFINITY,
  };
  const voters = last.signatures.map(({ member }) => member).join(" ");
  const note: Effect = {
    kind: "note",
    severity: "info",
    event: "certificate-accepted",
    detail: { leader: last.leader, mandate: last.mandate, successor: last.successor, voters },
  };
  return andThen(emit({ ...replica, elections: updated }, note), broadcastElections);
}

/**
 * Call this whenever the replica sends its report. It sends nothing while the contract, as the replica has read it,
 * names a leader that serves.
 */
export function broadcastElections(replica: Replica): Step {
  const { elections, setup, nowMs } = replica;
  const unrecorded = listUnrecorded(elections);
  const needsView = needsPeerReads(replica);
  if (unrecorded.length === 0 && !needsView) return stay(replica);
  const isRepeatDue = nowMs - elections.repeatedMs >= setup.suspectAfterMs * repeatTimeouts;
  const effects = [...replica.peers.values()]
    .filter(({ connected }) => connected)
    .flatMap((peer) => {
      const missing = isRepeatDue || !followsSameLeader(replica, peer) ? unrecorded : [];
      if (missing.length === 0 && !needsView) return [];
      return sendElections(replica, peer.boot, { unrecorded: missing, needsView });
    });
  const repeatedMs = isRepeatDue ? nowMs : elections.repeatedMs;
  return emit({ ...replica, elections: { ...elections, repeatedMs } }, ...effects);
}

function followsSameLeader({ view, promised, suspicion }: Replica, { report }: Peer): boolean {
  if (report === null || suspicion.sinceMs !== null) return false;
  return report.mandate === view?.mandate && report.promisedTerm === promised?.term;
}

function sendElections(
  replica: Replica,
  to: Boot,
  fields: Pick<ElectionReport, "unrecorded" | "needsView">,
): readonly Effect[] {
  const { view } = replica;
  if (view === null) return [];
  const message: ElectionReport = {
    kind: "elections",
    rosterHash: view.roster.hash,
    recorded: findReadToShare(replica),
    ...(isOutvoted(replica, view) ? { isOutvoted: true } : {}),
    ...fields,
  };
  return [{ kind: "send", to, message, after: "durable" }];
}

export function onElectionReport(replica: Replica, from: Boot, report: ElectionReport): Step {
  const { view, setup } = replica;
  if (setup.chainWaitMs === null || report.rosterHash !== view?.roster.hash) return stay(replica);
  // A replica that cannot read the chain keeps sending what it knows anyway.
  const canHelp = report.needsView && !cannotReadChain(replica);
  const reply = canHelp ? sendElections(replica, from, { unrecorded: [], needsView: false }) : [];
  if (findMember(view.roster, from.member) === undefined) return emit(replica, ...reply);
  const informed = onPeerRead(replica, from.member, report);
  return andThen(emit(informed, ...reply), (current) =>
    mergeElections(current, view, report.unrecorded),
  );
}

/**
 * The sender's enclave has checked the signatures against the same roster, or has them from one that did. So only their
 * number is checked here.
 */
function mergeElections(replica: Replica, view: ContractView, received: readonly Election[]): Step {
  const recorded = findRecordedLeader(replica.elections);
  const first = received[0];
  if (recorded === null || first === undefined) return stay(replica);
  const own = listUnrecorded(replica.elections);
  const later = received.filter(({ mandate }) => mandate >= recorded.mandate);
  const merged = [...own.filter(({ mandate }) => mandate < first.mandate), ...later];
  if (merged.length > unrecordedMax || !continuesFrom(recorded, merged)) return stay(replica);
  if (!later.every((election) => isAcceptable(view, election))) return stay(replica);
  return isPreferred(view, merged, own) ? accept(replica, merged) : stay(replica);
}

function continuesFrom(recorded: RecordedLeader, elections: readonly Election[]): boolean {
  const deposed = [recorded, ...elections.map(resultOfElection)];
  return elections.every((election, at) => isSameLeader(election, deposed[at] ?? recorded));
}

/**
 * Members may change their votes, so one mandate can have certificates for two successors. All replicas prefer the
 * longer sequence of elections, and then the lower slot where the two first differ.
 */
function isPreferred(
  { roster }: ContractView,
  candidate: readonly Election[],
  own: readonly Election[],
): boolean {
  if (candidate.length !== own.length) return candidate.length > own.length;
  const slotOfSuccessor = (election: Election | undefined) =>
    roster.members.find(({ id }) => id === election?.successor)?.slot ?? 0;
  const at = candidate.findIndex(({ successor }, index) => successor !== own[index]?.successor);
  return at >= 0 && slotOfSuccessor(candidate[at]) < slotOfSuccessor(own[at]);
}
