/**
 * The members that a cold start goes on without (protocol.md, 10.3 and 10.13).
 *
 * `COLD_START=majority` omits any member that is silent. Otherwise only the contract's owner can permit that. A leader's
 * endpoint may lie about the permit, so the leader relies on it only to request the cold start. It then omits just the
 * members that the new roster marks as excused, and each member that promises has read the same roster for itself.
 */
import { type Boot, excusedBoot, type MemberId } from "../state/ids.ts";
import { indexHeldByAll, indexHeldByQuorum } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import type { Roster } from "../state/roster.ts";

type Responding = readonly { readonly boot: Boot }[];

/** The members of `roster` that do not respond, and that a new cold start may omit. */
export function listOmissible(
  { setup, permittedAbsent }: Replica,
  roster: Roster,
  responding: Responding,
): readonly MemberId[] {
  const silent = listSilent(roster, responding);
  return setup.coldStart === "majority"
    ? silent
    : silent.filter((id) => permittedAbsent.includes(id));
}

export function listSilent({ members }: Roster, responding: Responding): readonly MemberId[] {
  return members
    .map(({ id }) => id)
    .filter((id) => !responding.some(({ boot }) => boot.member === id));
}

/** The members that the cold start with this roster omits by the owner's permit. */
export function listExcused({ members }: Roster): readonly MemberId[] {
  return members.filter(({ bootKey }) => bootKey === excusedBoot).map(({ id }) => id);
}

/** The members of each roster whose promises and acks the cold start of `coldRoster` needs with `COLD_START=all`. */
export function withoutExcused(rosters: readonly Roster[], coldRoster: Roster): readonly Roster[] {
  const excused = listExcused(coldRoster);
  return rosters.map((roster) => ({
    ...roster,
    members: roster.members.filter(({ id }) => !excused.includes(id)),
  }));
}

/** The greatest index that a quorum of each roster has reached, and every member that is not excused. */
export function indexHeldByRequired(
  rosters: readonly Roster[],
  coldRoster: Roster,
  reached: ReadonlyMap<MemberId, number>,
): number {
  const heldByAll = indexHeldByAll(withoutExcused(rosters, coldRoster), reached);
  return Math.min(heldByAll, indexHeldByQuorum(rosters, reached));
}
