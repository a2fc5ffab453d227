/**
 * The members that a cold start goes on without (protocol.md, 10.3 and 10.13).
 *
 * `COLD_START=majority` omits any member that is silent. Otherwise only the contract's owner can permit that. A leader's
 * endpoint may lie about the permit, so the leader relies on it only to request the cold start. It then omits just the
 * members that all who promise have read as excused: in the new roster, or in the permit if they have left the roster.
 */
import { type Boot, excusedBoot, type MemberId } from "../state/ids.ts";
import { indexHeldByAll, indexHeldByQuorum } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import { findMember, type Roster } from "../state/roster.ts";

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

/** For this replica's reports: the members in the permit that the contract has removed. */
export function listPermittedFormer({ permittedAbsent, view }: Replica): readonly MemberId[] {
  if (permittedAbsent.length === 0 || view === null) return [];
  return permittedAbsent.filter((id) => findMember(view.roster, id) === undefined);
}

/**
 * All members that the cold start with this roster omits. A former member that still responds is not among them.
 *
 * @param promising the boots that have promised, including this leader's
 */
export function listOmitted(
  replica: Replica,
  coldRoster: Roster,
  promising: readonly Boot[],
): readonly MemberId[] {
  const { setup, peers } = replica;
  const isReadByAll = (id: MemberId) =>
    promising.every(
      ({ bootKey }) =>
        bootKey === setup.self.bootKey || peers.get(bootKey)?.report?.excused?.includes(id),
    );
  const former = listPermittedFormer(replica).filter(
    (id) => findMember(coldRoster, id) === undefined && isReadByAll(id) && !responds(replica, id),
  );
  return [...listExcused(coldRoster), ...former];
}

function responds({ peers, awakeMs, setup }: Replica, member: MemberId): boolean {
  return [...peers.values()].some(
    ({ boot, connected, heardAwakeMs }) =>
      boot.member === member && connected && awakeMs - heardAwakeMs <= setup.suspectAfterMs * 2,
  );
}

/** The members of each roster whose promises and acks a cold start needs with `COLD_START=all`. */
export function withoutExcused(
  rosters: readonly Roster[],
  excused: readonly MemberId[],
): readonly Roster[] {
  return rosters.map((roster) => ({
    ...roster,
    members: roster.members.filter(({ id }) => !excused.includes(id)),
  }));
}

/** The greatest index that a quorum of each roster has reached, and every member that is not excused. */
export function indexHeldByRequired(
  rosters: readonly Roster[],
  excused: readonly MemberId[],
  reached: ReadonlyMap<MemberId, number>,
): number {
  const heldByAll = indexHeldByAll(withoutExcused(rosters, excused), reached);
  return Math.min(heldByAll, indexHeldByQuorum(rosters, reached));
}
