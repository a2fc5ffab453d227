/**
 * A member that stays silent stops counting until it has rejoined, so that a cold start need not wait for it
 * (protocol.md, "Suspending a silent member").
 *
 * A `rejoin` entry without a boot takes the member's vote away. Once that is committed, a second one proves so to whoever
 * reads the log, because a commit index does not survive a restart.
 */
import { appendEntries } from "../replication/replicate.ts";
import {
  type BootKey,
  isPlaceholder,
  type MemberId,
  suspendedBoot,
  suspendingBoot,
} from "../state/ids.ts";
import { isQuorumOfEach } from "../state/quorum.ts";
import { type Replica, type Step, stay } from "../state/replica.ts";
import type { Roster } from "../state/roster.ts";
import { listResponding } from "./peers.ts";
import { isSilentFor } from "./removals.ts";

/** After the leader was cut off itself, a silent member gets this part of the whole time to connect again. */
const reconnectFraction = 1 / 4;

/** @param responsiveMembers members that count towards a quorum and responded recently, including this leader */
export function suspendSilent(replica: Replica, responsiveMembers: ReadonlySet<MemberId>): Step {
  const { leadership, setup } = replica;
  if (leadership?.stage !== "active" || setup.coldStart !== "all") return stay(replica);
  const { roster } = leadership;
  for (const { id: member } of roster.members) {
    if (responsiveMembers.has(member) || member === setup.self.member) continue;
    const bootKey = findNextKey(replica, roster, member);
    if (bootKey === null || !isQuorumOfEach([roster], responsiveMembers)) continue;
    return appendEntries(replica, [{ kind: "rejoin", member, bootKey }]);
  }
  return stay(replica);
}

/** @returns the key for the next entry of the member's suspension; null if none is due */
function findNextKey(replica: Replica, roster: Roster, member: MemberId): BootKey | null {
  const { membership, commitIndex, refusedBoots } = replica;
  const valid = membership.valid.get(member);
  if (valid === undefined || valid === suspendedBoot) return null;
  if ((membership.namedAt.get(member) ?? 0) > commitIndex) return null;
  // A cold start that went on without the member has taken its vote away too.
  if (isPlaceholder(valid)) return suspendedBoot;
  // The members agree to a removal only while the refused boot is the valid one (11.11).
  if (refusedBoots.has(valid)) return null;
  const isDue = isOverdue(replica, member) && isSilentForAll(replica, roster, member);
  return isDue ? suspendingBoot : null;
}

function isOverdue(replica: Replica, member: MemberId): boolean {
  const { awakeMs, isolatedAwakeMs, setup } = replica;
  // A silence is noticed only after one suspicion time.
  const noticedForMs = Math.max(setup.suspendAfterMs - setup.suspectAfterMs, setup.heartbeatMs);
  const hasTimeToConnect = awakeMs - isolatedAwakeMs >= setup.suspendAfterMs * reconnectFraction;
  return hasTimeToConnect && isSilentFor(replica, member, noticedForMs);
}

/** A member that only the leader cannot hear may be needed to replace that leader. */
function isSilentForAll(replica: Replica, roster: Roster, member: MemberId): boolean {
  return listResponding(replica, roster).every(({ silent }) => silent.includes(member));
}
