/**
 * Members whose endpoints show different mandates agree on one (protocol.md, 13.8). An endpoint may be down, or stuck at
 * an old block, and its member would otherwise follow only the changes of leader whose certificates it has seen.
 *
 * If a quorum has the same read, all go by that, even those that have read a later mandate. So one lying endpoint cannot
 * lead them astray. Otherwise they go by the latest mandate that any of them has read. They borrow only the mandate and
 * the leader, and only from members with the same roster. Safety depends on neither.
 */
import type { ElectionReport, RecordedLeader } from "../message.ts";
import type { ContractView } from "../state/contractView.ts";
import {
  dropObsolete,
  findRecordedLeader,
  isSameLeader,
  leadsThrough,
  listUnrecorded,
  noElections,
} from "../state/elections.ts";
import type { MemberId } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import { listNormal, listResponding } from "./peers.ts";

/** A peer's read is forgotten unless the peer repeats it within this many suspicion times. */
const peerReadTimeouts = 3;

/** True once the replica has waited for a new view for a suspicion time, without any response from its endpoint. */
export function cannotReadChain({ elections, awakeMs, setup }: Replica): boolean {
  const { unreadSinceMs } = elections;
  return unreadSinceMs !== null && awakeMs - unreadSinceMs > setup.suspectAfterMs;
}

/** True while the replica asks its peers what they read. It has their responses before it may borrow. */
export function needsPeerReads(replica: Replica): boolean {
  return hasWaitedForView(replica, 1 / 2);
}

function hasWaitedForView({ elections, awakeMs, setup }: Replica, timeouts: number): boolean {
  const { waitingSinceMs } = elections;
  return waitingSinceMs !== null && awakeMs - waitingSinceMs > setup.suspectAfterMs * timeouts;
}

/**
 * Call this on each tick. A stable node reads the contract only now and then, so a long time without a view means
 * something only while the replica waits for one.
 */
export function trackWaitForView(replica: Replica): Replica {
  const { elections, awakeMs } = replica;
  const isWaiting = isWaitingForView(replica);
  const waitingSinceMs = isWaiting ? (elections.waitingSinceMs ?? awakeMs) : null;
  const unreadSinceMs = isWaiting ? (elections.unreadSinceMs ?? awakeMs) : null;
  if (waitingSinceMs === elections.waitingSinceMs && unreadSinceMs === elections.unreadSinceMs)
    return replica;
  return { ...replica, elections: { ...elections, waitingSinceMs, unreadSinceMs } };
}

function isWaitingForView(replica: Replica): boolean {
  const { elections, view, peers } = replica;
  if (view === null || replica.setup.chainWaitMs === null) return false;
  if (elections.borrowed !== null || listUnrecorded(elections).length > 0) return true;
  if (lacksLeader(replica, view)) return true;
  for (const { connected, report } of peers.values()) {
    if (connected && report !== null && report.mandate > view.mandate) return true;
  }
  return false;
}

/** True unless the leader in this view has served within the last suspicion time. */
function lacksLeader(replica: Replica, { mandate, leader }: ContractView): boolean {
  const { setup, leadership, following, awakeMs } = replica;
  if (leader === setup.self.member) {
    const isActive = leadership?.stage === "active";
    return !isActive || awakeMs - leadership.quorumAwakeMs >= setup.suspectAfterMs;
  }
  const hasServed =
    following?.mandate === mandate && following.leader.member === leader && following.active;
  return !hasServed || awakeMs - following.heardAwakeMs > setup.suspectAfterMs;
}

/**
 * What this replica tells its peers that the contract names. It passes on a borrowed view only while it cannot read the
 * chain, or else members would keep a view alive that no endpoint shows any more. Each member must read a cold start
 * for itself (10.9).
 */
export function findReadToShare(replica: Replica): RecordedLeader | null {
  const { chainView, borrowed } = replica.elections;
  if (borrowed !== null && cannotReadChain(replica)) return borrowed;
  return chainView?.coldMandate === chainView?.mandate ? null : findOwnRead(chainView);
}

/**
 * True if the replica reports its own read, but will not return to it. Peers that hear more members must not count on
 * it. This ignores whether the peers are outvoted themselves, or two members that meet again would wait for each other.
 */
export function isOutvoted(replica: Replica, view: ContractView): boolean {
  const { borrowed } = replica.elections;
  const read = findReadToShare(replica);
  if (borrowed === null || read === null || isSameLeader(read, borrowed)) return false;
  return !isQuorumWithSelf(replica, view, listPeersSharing(replica, view, read));
}

function findOwnRead(chainView: ContractView | null): RecordedLeader | null {
  if (chainView === null || chainView.leader === null) return null;
  return { mandate: chainView.mandate, leader: chainView.leader };
}

/** Records what a member with the same roster has read. */
export function onPeerRead(replica: Replica, peer: MemberId, report: ElectionReport): Replica {
  const { elections, awakeMs } = replica;
  const { chainView } = elections;
  // A cold start changes the roster's boots, so a peer that has read one has read this replica's.
  const isCold = chainView?.coldMandate === chainView?.mandate;
  const read = report.recorded ?? (isCold ? findOwnRead(chainView) : null);
  if (read === null) return replica;
  const heard = { ...read, isOutvoted: report.isOutvoted === true, heardAwakeMs: awakeMs };
  const peerReads = new Map(elections.peerReads).set(peer, heard);
  return { ...replica, elections: { ...elections, peerReads } };
}

/** Call this on each tick. The view must be derived again if the result is another replica. */
export function maybeBorrow(replica: Replica): Replica {
  const { elections, view } = replica;
  if (view === null || !hasWaitedForView(replica, 1)) return replica;
  const read = chooseRead(replica, view);
  if (read === null) return replica;
  const own = findOwnRead(elections.chainView);
  const borrowed = own !== null && isSameLeader(read, own) ? null : read;
  return { ...replica, elections: dropObsolete({ ...elections, borrowed }) };
}

/** @returns null if the replica keeps the read that it goes by */
function chooseRead(replica: Replica, view: ContractView): RecordedLeader | null {
  const { elections } = replica;
  const recorded = findRecordedLeader(elections);
  if (recorded === null) return null;
  const read = findReadOfOthers(replica, view) ?? findLatestRead(replica, view, recorded);
  if (read === null || isSameLeader(read, recorded)) return null;
  // If the read shows only that an election was recorded, the view stays the same. No other read deposes a leader.
  const isRecord = isLater(read, recorded) && leadsThrough(elections.accepted, read);
  if (isRecord && cannotReadChain(replica)) return read;
  if (!isRecord && !lacksLeader(replica, view)) return null;
  return isSharedByQuorum(replica, view, recorded) ? null : read;
}

/** Call this after each read of the contract. It replaces a borrowed view, unless the replica would borrow it again. */
export function withChainView(replica: Replica, chainView: ContractView): Replica {
  const { elections, nowMs } = replica;
  const hasSameRoster = elections.chainView?.roster.hash === chainView.roster.hash;
  const own = findOwnRead(chainView);
  const latest = hasSameRoster && own !== null ? findLatestRead(replica, chainView, own) : null;
  const sinceMs = elections.behind?.sinceMs ?? nowMs;
  const updated = dropObsolete({
    ...elections,
    chainView,
    readMs: nowMs,
    borrowed: hasSameRoster && needsBorrowed(replica, chainView) ? elections.borrowed : null,
    behind:
      latest !== null && latest.mandate > chainView.mandate
        ? { mandate: latest.mandate, sinceMs }
        : null,
    accepted: hasSameRoster ? elections.accepted : [],
    unreadSinceMs: null,
    peerReads: hasSameRoster ? elections.peerReads : noElections.peerReads,
  });
  return { ...replica, elections: updated };
}

/** True while peers still vouch for the borrowed view, and too few agree with this replica's own read. */
function needsBorrowed(replica: Replica, chainView: ContractView): boolean {
  const { borrowed } = replica.elections;
  const own = findOwnRead(chainView);
  if (borrowed === null || own === null || isSameLeader(borrowed, own)) return false;
  if (isSharedByQuorum(replica, chainView, own)) return false;
  if (listPeersSharing(replica, chainView, borrowed).length >= quorumOf(chainView)) return true;
  const latest = findLatestRead(replica, chainView, own);
  return latest !== null && isLater(borrowed, own) && !isLater(borrowed, latest);
}

/** The read that a quorum shares without this replica, if there is one. */
function findReadOfOthers(replica: Replica, view: ContractView): RecordedLeader | null {
  const isShared = (read: RecordedLeader) =>
    listPeersSharing(replica, view, read).length >= quorumOf(view);
  return listPeerReads(replica, view).find(isShared) ?? null;
}

/** The latest read that a peer reports, if it is later than `known`. */
function findLatestRead(
  replica: Replica,
  view: ContractView,
  known: RecordedLeader,
): RecordedLeader | null {
  const later = (a: RecordedLeader, b: RecordedLeader) => (isLater(b, a) ? b : a);
  const latest = listPeerReads(replica, view).reduce(later, known);
  return latest === known ? null : latest;
}

/** True if this replica and the peers that would go by `read` can elect a leader. */
function isSharedByQuorum(replica: Replica, view: ContractView, read: RecordedLeader): boolean {
  const willing = listPeersSharing(replica, view, read).filter(
    (peer) => replica.elections.peerReads.get(peer)?.isOutvoted === false,
  );
  return isQuorumWithSelf(replica, view, willing);
}

function isQuorumWithSelf(replica: Replica, view: ContractView, peers: readonly MemberId[]) {
  const ownCount = listVoters(replica, view).includes(replica.setup.self.member) ? 1 : 0;
  return ownCount + peers.length >= quorumOf(view);
}

function listPeersSharing(
  replica: Replica,
  view: ContractView,
  read: RecordedLeader,
): readonly MemberId[] {
  return listVoters(replica, view).filter((member) => {
    const theirs = findPeerRead(replica, member);
    return theirs !== null && isSameLeader(theirs, read);
  });
}

/** The members that a leader could use: the normal ones, or all if they are so few that a cold start is needed. */
function listVoters(replica: Replica, view: ContractView): readonly MemberId[] {
  const normal = listNormal(replica, view.roster).filter(({ isConnected }) => isConnected);
  return (normal.length >= quorumOf(view) ? normal : listResponding(replica, view.roster))
    .map(({ boot }) => boot.member)
    .filter((member) => !view.revoked.includes(member));
}

function quorumOf({ roster }: ContractView): number {
  return quorumSize(roster.members.length);
}

function listPeerReads(replica: Replica, view: ContractView): readonly RecordedLeader[] {
  return view.roster.members
    .filter(({ id }) => !view.revoked.includes(id))
    .flatMap(({ id }) => findPeerRead(replica, id) ?? []);
}

function findPeerRead(
  { elections, awakeMs, setup }: Replica,
  peer: MemberId,
): RecordedLeader | null {
  const read = elections.peerReads.get(peer);
  if (read === undefined || awakeMs - read.heardAwakeMs > setup.suspectAfterMs * peerReadTimeouts)
    return null;
  return { mandate: read.mandate, leader: read.leader };
}

/** After a reorganisation, endpoints may show two leaders of one mandate. Any order will do that all members share. */
function isLater(a: RecordedLeader, b: RecordedLeader): boolean {
  return a.mandate === b.mandate ? a.leader > b.leader : a.mandate > b.mandate;
}
