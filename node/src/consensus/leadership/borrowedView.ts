/**
 * A replica that cannot read the contract learns from the other members whom it names (protocol.md, 13.8). Without
 * that, it could follow only changes of leader that have a certificate, and so no handover.
 *
 * It borrows only the mandate and the leader, and only from members with the same roster. Safety depends on neither.
 */
import type { ElectionReport, RecordedLeader } from "../message.ts";
import {
  dropObsolete,
  findRecordedLeader,
  isSameLeader,
  leadsThrough,
  listUnrecorded,
} from "../state/elections.ts";
import type { MemberId } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";

/** True once the replica has waited for a new view for a suspicion time. */
export function cannotReadChain({ elections, awakeMs, setup }: Replica): boolean {
  const { unreadSinceMs } = elections;
  return unreadSinceMs !== null && awakeMs - unreadSinceMs > setup.suspectAfterMs;
}

/**
 * Call this on each tick. A stable node reads the contract only now and then, so a long time without a view means
 * something only while the replica waits for one.
 */
export function trackUnreadChain(replica: Replica): Replica {
  const { elections, awakeMs } = replica;
  const unreadSinceMs = isWaitingForView(replica) ? (elections.unreadSinceMs ?? awakeMs) : null;
  if (unreadSinceMs === elections.unreadSinceMs) return replica;
  return { ...replica, elections: { ...elections, unreadSinceMs } };
}

function isWaitingForView(replica: Replica): boolean {
  const { elections, view, peers } = replica;
  if (view === null || replica.setup.chainWaitMs === null) return false;
  if (elections.borrowed !== null || listUnrecorded(elections).length > 0) return true;
  if (lacksLeader(replica)) return true;
  for (const { connected, report } of peers.values()) {
    if (connected && report !== null && report.mandate > view.mandate) return true;
  }
  return false;
}

function lacksLeader({ view, setup, leadership, suspicion, awakeMs }: Replica): boolean {
  if (view?.leader !== setup.self.member) {
    return suspicion.cause === "silent" || suspicion.cause === "not-serving";
  }
  const isActive = leadership?.stage === "active";
  return !isActive || awakeMs - leadership.quorumAwakeMs >= setup.suspectAfterMs;
}

/** Records what a member of the same roster has read, and borrows it if enough members agree. */
export function onPeerRead(replica: Replica, peer: MemberId, report: ElectionReport): Replica {
  const { elections, awakeMs } = replica;
  const { chainView } = elections;
  const { recorded: read, needsView } = report;
  if (read === null || chainView === null || !cannotReadChain(replica)) return replica;
  // A peer that cannot read the chain either reports an old read, which can only move this replica forward.
  if (needsView && read.mandate <= (findRecordedLeader(elections)?.mandate ?? 0)) return replica;
  const peerReads = new Map(elections.peerReads).set(peer, { ...read, heardAwakeMs: awakeMs });
  const informed = { ...replica, elections: { ...elections, peerReads } };
  if (read.mandate < chainView.mandate || !shouldBorrow(informed, read)) return informed;
  const isOwnRead = read.mandate === chainView.mandate && read.leader === chainView.leader;
  const borrowed = isOwnRead ? null : read;
  return { ...informed, elections: dropObsolete({ ...informed.elections, borrowed }) };
}

function shouldBorrow(replica: Replica, read: RecordedLeader): boolean {
  const { elections, view } = replica;
  const recorded = findRecordedLeader(elections);
  if (view === null || recorded === null || isSameLeader(read, recorded)) return false;
  const witnesses = listWitnesses(replica, read);
  if (witnesses.length + 1 < quorumSize(view.roster.members.length)) return false;
  // Some members' endpoints lag behind those of others.
  if (read.mandate <= recorded.mandate && listWitnesses(replica, recorded).length > 0) return false;
  if (leadsThrough(elections.accepted, read)) return true;
  // The witnesses' endpoints may lie, so they cannot depose a leader that serves. Its own word does.
  return lacksLeader(replica) || witnesses.some((member) => member === view.leader);
}

/** The peers that have lately reported `read`. */
function listWitnesses(
  { elections, awakeMs, setup }: Replica,
  read: RecordedLeader,
): readonly MemberId[] {
  return [...elections.peerReads]
    .filter(([, peerRead]) => awakeMs - peerRead.heardAwakeMs <= setup.suspectAfterMs)
    .filter(([, peerRead]) => isSameLeader(peerRead, read))
    .map(([member]) => member);
}
