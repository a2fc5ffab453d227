/**
 * Consent to removals (protocol.md, "Changing the members"). A quorum can remove a member whose boot fails attestation,
 * or that has been silent for a long time. Each member signs only what it has observed itself, and sends the signature
 * to the leader, because only the leader can remove a member.
 */

import type { Effect } from "../effect.ts";
import type { Removal } from "../message.ts";
import type { ContractView } from "../state/contractView.ts";
import type { Boot, MemberId } from "../state/ids.ts";
import { validBoot } from "../state/membership.ts";
import { isQuorumOfEach } from "../state/quorum.ts";
import {
  asLeader,
  type Consent,
  emit,
  type Leading,
  type Replica,
  type Step,
  stay,
} from "../state/replica.ts";
import { findMember } from "../state/roster.ts";
import { voteIntervalHeartbeats, voteTtlHeartbeats } from "./noConfidence.ts";

/**
 * Deadlines are rounded, so that signatures made separately form one certificate. This causes a long delay only if
 * clocks differ by minutes, and removals are not urgent.
 */
const deadlineStepSeconds = 600;

/** Signs again for as long as the reason lasts: a signature that is not repeated expires. */
export function removalTick(replica: Replica): Step {
  const { view, setup, nowMs, wallMs, removalSignedMs } = replica;
  if (view === null || view.mandate === 0) return stay(replica);
  if (findMember(view.roster, setup.self.member) === undefined) return stay(replica);
  if (nowMs - removalSignedMs < setup.heartbeatMs * voteIntervalHeartbeats) return stay(replica);
  const deadline = (Math.floor(wallMs / 1000 / deadlineStepSeconds) + 2) * deadlineStepSeconds;
  return emit(
    { ...replica, removalSignedMs: nowMs },
    ...membersToRemove(replica, view).map(
      (member) => ({ kind: "sign-removal", mandate: view.mandate, member, deadline }) as const,
    ),
  );
}

/**
 * Members whose boot fails this replica's attestation check, and members that have been silent for `REMOVE_AFTER_MS`.
 */
function membersToRemove(replica: Replica, view: ContractView): readonly MemberId[] {
  const { self, removeAfterMs } = replica.setup;
  return view.roster.members
    .map(({ id }) => id)
    .filter((id) => id !== self.member && !isLeaving(view, id))
    .filter(
      (id) =>
        isRefused(replica, view, id) ||
        (removeAfterMs !== null && isAbsentFor(replica, id, removeAfterMs)),
    );
}

/** True if the contract already has the member as revoked or departing, so that no consent is needed. */
export function isLeaving({ revoked, departing }: ContractView, member: MemberId): boolean {
  return revoked.includes(member) || departing.includes(member);
}

/** Checks only the member's current boot. It no longer matters if a previous boot failed attestation. */
function isRefused(
  { membership, refusedBoots }: Replica,
  { roster }: ContractView,
  member: MemberId,
): boolean {
  const validKey = validBoot(membership, roster, member);
  return validKey !== undefined && refusedBoots.has(validKey);
}

export function isSilentFor(
  { silentSince, awakeMs }: Replica,
  member: MemberId,
  durationMs: number,
): boolean {
  return awakeMs - (silentSince.get(member) ?? awakeMs) >= durationMs;
}

/** Like `isSilentFor`, but a silence that this replica shared with a quorum says nothing about that member. */
export function isAbsentFor(replica: Replica, member: MemberId, durationMs: number): boolean {
  const { awakeMs, isolatedAwakeMs } = replica;
  return awakeMs - isolatedAwakeMs >= durationMs && isSilentFor(replica, member, durationMs);
}

/**
 * Records, for each member in the contract, since when it has been silent. Boots that fail attestation count as silent.
 */
export function recordSilence(replica: Replica): Replica {
  const { view, peers, refusedBoots, setup, awakeMs, silentSince } = replica;
  if (view === null) return replica;
  const recentlyHeardIds = new Set(
    [...peers.values()]
      .filter(({ boot, heardAwakeMs }) => {
        return !refusedBoots.has(boot.bootKey) && awakeMs - heardAwakeMs <= setup.suspectAfterMs;
      })
      .map(({ boot }) => boot.member),
  );
  const silent = [...view.roster.members, ...view.pending].filter(
    ({ id }) => !recentlyHeardIds.has(id),
  );
  const silentSinceEntries = silent.map(({ id }) => [id, silentSince.get(id) ?? awakeMs] as const);
  const hearsQuorum = isQuorumOfEach([view.roster], recentlyHeardIds.add(setup.self.member));
  const isolatedAwakeMs = hearsQuorum ? replica.isolatedAwakeMs : awakeMs;
  return { ...replica, silentSince: new Map(silentSinceEntries), isolatedAwakeMs };
}

export function onRemovalSigned(replica: Replica, removal: Removal): Step {
  const { view, setup, peers } = replica;
  if (view === null || view.mandate !== removal.mandate) return stay(replica);
  if (view.leader === setup.self.member)
    return stay(withConsent(replica, setup.self.member, removal));
  const leaderPeers = [...peers.values()].filter(
    ({ boot, connected }) => connected && boot.member === view.leader,
  );
  return emit(
    replica,
    ...leaderPeers.map(
      ({ boot }) => ({ kind: "send", to: boot, message: removal, after: "now" }) as const,
    ),
  );
}

export function onRemoval(replica: Replica, from: Boot, removal: Removal): Step {
  return stay(withConsent(replica, from.member, removal));
}

function withConsent(replica: Replica, signer: MemberId, removal: Removal): Replica {
  const { awakeMs } = replica;
  const leadership = asLeader(replica);
  if (leadership === null || leadership.mandate !== removal.mandate) return replica;
  const otherConsents = unexpiredConsents(replica, leadership).filter(
    (other) => other.signer !== signer || other.message.member !== removal.member,
  );
  const consents = [...otherConsents, { signer, message: removal, heardAwakeMs: awakeMs }];
  return { ...replica, leadership: { ...leadership, consents } };
}

function unexpiredConsents({ awakeMs, setup }: Replica, { consents }: Leading): readonly Consent[] {
  const sinceMs = awakeMs - setup.heartbeatMs * voteTtlHeartbeats;
  return consents.filter(({ heardAwakeMs }) => heardAwakeMs >= sinceMs);
}

/** The certificate for the removal of `member`, once a quorum has signed one. */
export function findRemovalCertificate(
  replica: Replica,
  leadership: Leading,
  view: ContractView,
  member: MemberId,
): Effect | null {
  const memberConsents = unexpiredConsents(replica, leadership).filter(
    ({ signer, message }) => message.member === member && !view.revoked.includes(signer),
  );
  for (const deadline of new Set(memberConsents.map(({ message }) => message.deadline))) {
    const agreeing = memberConsents.filter(({ message }) => message.deadline === deadline);
    if (!isQuorumOfEach([view.roster], new Set(agreeing.map(({ signer }) => signer)))) continue;
    const signatures = agreeing
      .filter(({ signer }) => findMember(view.roster, signer) !== undefined)
      .map(({ signer, message }) => ({ member: signer, signature: message.signature }));
    return { kind: "submit-removal", mandate: view.mandate, member, deadline, signatures };
  }
  return null;
}
