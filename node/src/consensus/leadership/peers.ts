/** Which peers can be reached, and what they last reported. */

import { sendSignature } from "../checkpoints/checkpointSignatures.ts";
import type { ResponsivenessChanged } from "../input.ts";
import type { LogHistory, Report, Status } from "../message.ts";
import { sendAppend } from "../replication/replicate.ts";
import { isKnownBeginning } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import { greatestLog } from "../state/greatestLog.ts";
import {
  type Boot,
  type BootKey,
  type Hash,
  type Mandate,
  type MemberId,
  mandate,
  noHash,
  term,
} from "../state/ids.ts";
import { isGreater, origin, type Position } from "../state/log.ts";
import { listSuspended } from "../state/membership.ts";
import { dropProgress, initialProgress } from "../state/progress.ts";
import {
  andThen,
  buildLogHistory,
  emit,
  type Peer,
  type Replica,
  type Step,
  stay,
  withProgress,
} from "../state/replica.ts";
import type { Roster } from "../state/roster.ts";
import { onFirstChannel } from "./attestationGrace.ts";
import { listChangingSlots, needsReadForChange } from "./expectedChanges.ts";
import { excludeLog } from "./fetch.ts";
import { listPermittedFormer } from "./omittedMembers.ts";
import { buildPrepare, maybeAdoptLog } from "./takeover.ts";

/** A peer is forgotten after this many suspicion times without a connection or a message. */
const forgetAfterTimeouts = 60;

export function onConnected(replica: Replica, boot: Boot): Step {
  const existing = replica.peers.get(boot.bootKey);
  const peer: Peer = {
    boot,
    connected: true,
    isResponsive: true,
    heardAwakeMs: replica.awakeMs,
    report: existing?.report ?? null,
  };
  const updated = withPeer(existing === undefined ? onFirstChannel(replica, boot) : replica, peer);
  const { ownSigned } = updated.certification;
  const effects = [
    sendReport(updated, boot),
    ...(ownSigned === null ? [] : [sendSignature(boot, ownSigned, false)]),
  ];
  return andThen(emit(updated, ...effects), (next) => contactAsLeader(next, peer));
}

/** Sends a leader's next message to a boot that has just become reachable. */
function contactAsLeader(replica: Replica, peer: Peer): Step {
  const { leadership } = replica;
  if (leadership === null) return stay(replica);
  if (leadership.stage === "starting" || leadership.stage === "active") {
    const progress = { ...initialProgress(replica, peer), mode: "probe" as const };
    return sendAppend(withProgress(replica, leadership, progress), peer.boot.bootKey);
  }
  return emit(replica, {
    kind: "send",
    to: peer.boot,
    message: buildPrepare(leadership),
    after: "durable",
  });
}

export function onDisconnected(replica: Replica, boot: Boot): Step {
  const existing = replica.peers.get(boot.bootKey);
  if (existing === undefined) return stay(replica);
  const disconnected = dropProgress(
    withPeer(replica, { ...existing, connected: false }),
    boot.bootKey,
  );
  const { leadership } = disconnected;
  return leadership?.stage === "fetching" && leadership.from.bootKey === boot.bootKey
    ? maybeAdoptLog(excludeLog(disconnected))
    : stay(disconnected);
}

export function recordResponsiveness(
  replica: Replica,
  { boot, isResponsive }: ResponsivenessChanged,
): Replica {
  const existing = replica.peers.get(boot.bootKey);
  return existing === undefined ? replica : withPeer(replica, { ...existing, isResponsive });
}

export function onReport(replica: Replica, from: Boot, report: Report): Step {
  const existing = replica.peers.get(from.bootKey);
  const peer: Peer = {
    boot: from,
    connected: existing?.connected ?? false,
    isResponsive: existing?.isResponsive ?? true,
    heardAwakeMs: replica.awakeMs,
    report,
  };
  const updated = withPeer(replica, peer);
  return report.mandate > (replica.view?.mandate ?? 0) || needsReadForChange(replica, report)
    ? emit(updated, { kind: "refresh-view" })
    : stay(updated);
}

/** Any message counts as a sign of life. */
export function recordContact(replica: Replica, from: Boot): Replica {
  const existing = replica.peers.get(from.bootKey);
  if (existing === undefined) {
    return withPeer(onFirstChannel(replica, from), {
      boot: from,
      connected: false,
      isResponsive: true,
      heardAwakeMs: replica.awakeMs,
      report: null,
    });
  }
  return existing.heardAwakeMs === replica.awakeMs
    ? replica
    : withPeer(replica, { ...existing, heardAwakeMs: replica.awakeMs });
}

export function broadcastReport(replica: Replica): Step {
  const sent = { ...replica, reportedMs: replica.nowMs };
  const reachable = [...replica.peers.values()].filter(({ connected }) => connected);
  return emit(sent, ...reachable.map(({ boot }) => sendReport(replica, boot)));
}

function sendReport(replica: Replica, to: Boot) {
  return { kind: "send", to, message: buildReport(replica), after: "durable" } as const;
}

function buildReport(replica: Replica): Report {
  const { status, view, promised, log, membership, commitIndex, setup } = replica;
  const [changingSlots, excused] = [listChangingSlots(replica), listPermittedFormer(replica)];
  const [silent, suspended] = [listUnheard(replica), listSuspended(membership)];
  return {
    kind: "report",
    status,
    mandate: view?.mandate ?? mandate(0),
    promisedTerm: promised?.term ?? term(0),
    last: log.last,
    beginning: membership.beginning,
    commitIndex,
    clusterVersionMax: setup.clusterVersionMax,
    ...buildLogHistory(replica),
    ...(replica.cannotPay ? { cannotPay: true } : {}),
    rosterHash: view?.roster.hash ?? noHash,
    ...(changingSlots.length === 0 ? {} : { changingSlots }),
    ...(excused.length === 0 ? {} : { excused }),
    ...(silent.length === 0 ? {} : { silent }),
    ...(suspended.length === 0 ? {} : { suspended }),
  };
}

/** The other members and pending nodes that it does not hear. */
function listUnheard({ silentSince, setup }: Replica): readonly MemberId[] {
  return [...silentSince.keys()].filter((id) => id !== setup.self.member);
}

export function forgetSilentPeers(replica: Replica): Replica {
  const { peers, awakeMs, setup } = replica;
  const cutoffMs = awakeMs - setup.suspectAfterMs * forgetAfterTimeouts;
  const silent: BootKey[] = [];
  for (const [bootKey, { connected, heardAwakeMs }] of peers) {
    if (!connected && heardAwakeMs < cutoffMs) silent.push(bootKey);
  }
  // Return early: each tick calls this, and there is hardly ever a peer to forget.
  if (silent.length === 0) return replica;
  const remainingPeers = new Map(peers);
  for (const bootKey of silent) remainingPeers.delete(bootKey);
  return { ...replica, peers: remainingPeers };
}

/**
 * A successor must have been heard from within this fraction of a suspicion time. Members report four times per
 * suspicion time, so a member that fell silent together with the leader is on the leader's side of a network partition.
 */
const freshFraction = 1 / 2;

export type Candidate = LogHistory & {
  readonly boot: Boot;
  readonly slot: number;
  /** The member was heard from very recently and it responds, so messages get through in both directions. */
  readonly isReachable: boolean;
  /** This replica has a channel to it, on which it responds. */
  readonly isConnected: boolean;
  readonly status: Status;
  /** The mandate in its view of the contract. */
  readonly mandate: Mandate;
  /** The roster in that view. */
  readonly rosterHash: Hash;
  readonly last: Position;
  readonly beginning: Hash;
  readonly commitIndex: number;
  /** False if its log belongs to a cluster that never existed. The log then counts as empty. */
  readonly hasKnownBeginning: boolean;
  /** It reports that its wallet holds too little for a cold start. */
  readonly cannotPay: boolean;
  /** As in its report. */
  readonly silent: readonly MemberId[];
  readonly suspended: readonly MemberId[];
};

/**
 * Members of `roster` heard from within `withinMs`, including this member. If a member has two boots, the boot heard
 * most recently is used. Boots that fail attestation are excluded.
 */
export function recentlyHeard(
  replica: Replica,
  roster: Roster,
  withinMs: number,
): readonly Candidate[] {
  const { setup, peers, refusedBoots, awakeMs } = replica;
  const latest = new Map<MemberId, Peer>();
  for (const peer of peers.values()) {
    const otherBoot = latest.get(peer.boot.member);
    if (refusedBoots.has(peer.boot.bootKey)) continue;
    if (peer.report === null || awakeMs - peer.heardAwakeMs > withinMs) continue;
    if (otherBoot === undefined || otherBoot.heardAwakeMs < peer.heardAwakeMs)
      latest.set(peer.boot.member, peer);
  }
  const candidates = roster.members.flatMap(({ id, slot }) => {
    if (id === setup.self.member) {
      if (refusedBoots.has(setup.self.bootKey)) return [];
      const identity = { slot, boot: setup.self, isReachable: true, isConnected: true };
      return [toCandidate(replica, identity, buildReport(replica))];
    }
    const peer = latest.get(id);
    if (peer === undefined || peer.report === null) return [];
    const { boot, report, heardAwakeMs } = peer;
    const isReachable =
      peer.isResponsive && awakeMs - heardAwakeMs <= setup.suspectAfterMs * freshFraction;
    const isConnected = peer.connected && peer.isResponsive;
    return [toCandidate(replica, { slot, boot, isReachable, isConnected }, report)];
  });
  return correctByGreatestLog(candidates);
}

/** The members of `roster` that could take part in a cold start: messages get through in both directions. */
export function listResponding(replica: Replica, roster: Roster): readonly Candidate[] {
  return recentlyHeard(replica, roster, replica.setup.suspectAfterMs * 2).filter(
    ({ isConnected }) => isConnected,
  );
}

/** The members that a leader can use without the chain: they are normal, and have a log. */
export function listNormal(replica: Replica, roster: Roster): readonly Candidate[] {
  return recentlyHeard(replica, roster, replica.setup.suspectAfterMs).filter(
    ({ status, last }) => status === "normal" && last.index > 0,
  );
}

/**
 * A log that is greater than the log chosen by `greatestLog` is superseded (protocol.md, 10.12), and counts as empty.
 * A member that the chosen log suspends counts as recovering, although it may not know that yet.
 */
function correctByGreatestLog(candidates: readonly Candidate[]): readonly Candidate[] {
  if (candidates.length === 0) return candidates;
  const { last, suspended } = greatestLog(candidates);
  return candidates.map((reported) => {
    const isSuspended = suspended.includes(reported.boot.member);
    const candidate: Candidate = isSuspended ? { ...reported, status: "recovering" } : reported;
    return isGreater(candidate.last, last)
      ? { ...candidate, last: origin, commitIndex: 0 }
      : candidate;
  });
}

function toCandidate(
  { view }: Replica,
  identity: Pick<Candidate, "boot" | "slot" | "isReachable" | "isConnected">,
  report: Report,
): Candidate {
  const {
    status,
    mandate: reportedMandate,
    last,
    beginning,
    commitIndex,
    damageId,
    superseded,
  } = report;
  const hasKnownBeginning = isKnownBeginning(view, beginning);
  const common = {
    ...identity,
    mandate: reportedMandate,
    rosterHash: report.rosterHash,
    hasKnownBeginning,
    cannotPay: report.cannotPay === true,
    silent: report.silent ?? [],
    suspended: report.suspended ?? [],
    ...(damageId === undefined ? {} : { damageId }),
  };
  return hasKnownBeginning
    ? { ...common, status, last, beginning, commitIndex, superseded: superseded ?? [] }
    : { ...common, status: "recovering", last: origin, beginning: noHash, commitIndex: 0 };
}

/**
 * Chooses the next leader. In order of priority, it prefers responsive members, members that are not departing, normal
 * boots over recovering boots, members that did not just fail to become active as leader (unless only the log matters),
 * the greatest log, and the lowest slot. So members that have the same reports choose the same successor.
 */
export function chooseSuccessor(
  replica: Replica,
  view: ContractView,
  excluded: ReadonlySet<MemberId>,
  byLogAlone = false,
): Candidate | null {
  const { setup, suspicion, following } = replica;
  const eligible = recentlyHeard(replica, view.roster, setup.suspectAfterMs * 2).filter(
    ({ boot }) => !excluded.has(boot.member) && !view.revoked.includes(boot.member),
  );
  const isLeaving = ({ boot }: Candidate) => view.departing.includes(boot.member);
  // Members remember different failures, depending on when they started. That must not split the next vote (13.10).
  const hasServed = following?.mandate === view.mandate && following.active;
  const isIdle = ({ boot }: Candidate) => !hasServed && suspicion.idleLeaders.has(boot.member);
  const pickBetter = (a: Candidate, b: Candidate): Candidate => {
    if (a.isReachable !== b.isReachable) return a.isReachable ? a : b;
    if (!byLogAlone && isLeaving(a) !== isLeaving(b)) return isLeaving(b) ? a : b;
    if (!byLogAlone && a.status !== b.status) return a.status === "normal" ? a : b;
    if (!byLogAlone && isIdle(a) !== isIdle(b)) return isIdle(b) ? a : b;
    if (isGreater(b.last, a.last)) return b;
    if (isGreater(a.last, b.last)) return a;
    return a.slot <= b.slot ? a : b;
  };
  return eligible.reduce<Candidate | null>(
    (best, candidate) => (best ? pickBetter(best, candidate) : candidate),
    null,
  );
}

function withPeer(replica: Replica, peer: Peer): Replica {
  const peers = new Map<BootKey, Peer>(replica.peers).set(peer.boot.bootKey, peer);
  return { ...replica, peers };
}
