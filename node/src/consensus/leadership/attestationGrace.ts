/**
 * Keeps slow attestation from causing an election (protocol.md, 8.15).
 *
 * Two boots exchange no message before each has verified the other's quote. The first verification needs Intel's
 * collateral, and may take many seconds. Another leader would have to wait just as long, so this time does not count
 * against a leader that has not begun to serve. A leader that has served and then falls silent gets no grace period.
 */
import type { Boot, MemberId } from "../state/ids.ts";
import type { Replica } from "../state/replica.ts";

/** The grace period ends this long after a boot first saw the mandate, because a host can delay attestation forever. */
export const attestationGraceMs = 60_000;

/** Excludes the time since the last tick from the leader's timeout, if it was spent on attestation. */
export function discountAttestation(replica: Replica, before: Replica): Replica {
  const { attestingMembers, suspicion, leadership, setup } = replica;
  if (attestingMembers.length === 0) return replica;
  const isDelayed = attestingMembers.some(
    (id) => id === setup.self.member || isAwaited(replica, id),
  );
  if (!isDelayed || !isInGrace(replica)) return replica;
  return startTimeoutAt(replica, {
    awakeMs: suspicion.mandateSeenAwakeMs + (replica.awakeMs - before.awakeMs),
    nowMs: (leadership?.sinceMs ?? 0) + (replica.nowMs - before.nowMs),
  });
}

/** The first connection to a boot restarts the timeout, because the takeover could not begin without a connection. */
export function onFirstChannel(replica: Replica, { member }: Boot): Replica {
  const hasVoted = replica.suspicion.sinceMs !== null;
  if (hasVoted || !isAwaited(replica, member) || !isInGrace(replica)) return replica;
  return startTimeoutAt(replica, replica);
}

/** A leader waits for all members, and the other members wait for the leader. */
function isAwaited({ view, setup }: Replica, member: MemberId): boolean {
  if (view?.leader !== setup.self.member) return member === view?.leader;
  return view.roster.members.some(({ id }) => id === member);
}

function isInGrace({ suspicion, leadership, following, nowMs }: Replica): boolean {
  if (nowMs - suspicion.mandateSeenMs > attestationGraceMs) return false;
  if (leadership !== null) return leadership.stage === "gathering";
  return !(following?.mandate === suspicion.mandate && following.active);
}

function startTimeoutAt(replica: Replica, start: Pick<Replica, "awakeMs" | "nowMs">): Replica {
  const { suspicion, leadership } = replica;
  return {
    ...replica,
    suspicion: { ...suspicion, mandateSeenAwakeMs: start.awakeMs },
    leadership: leadership === null ? null : { ...leadership, sinceMs: start.nowMs },
  };
}
