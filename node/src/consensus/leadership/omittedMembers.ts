/**
 * The members that a cold start goes on without (protocol.md, 10.3, 10.13 and 15.3).
 *
 * A suspended member is omitted without any risk (suspensions.ts), and `COLD_START=majority` omits any member that is
 * silent. Otherwise only the contract's owner can permit that. A leader's
 * endpoint may lie about the permit, so the leader relies on it only to request the cold start. It then omits just the
 * members that all who promise have read as excused: in the new roster, or in the permit if they have left the roster.
 */
import type { PromiseMessage } from "../message.ts";
import { isKnownBeginning } from "../state/beginning.ts";
import {
  type Boot,
  type BootKey,
  excusedBoot,
  type MemberId,
  noBoot,
  noHash,
} from "../state/ids.ts";
import { listSuspended, type Membership } from "../state/membership.ts";
import { indexHeldByAll, indexHeldByQuorum, isQuorumOfEach } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import { findMember, type Roster } from "../state/roster.ts";

type Responding = readonly { readonly boot: Boot }[];

/** The key that a cold start names for a member that it omits. A permit also helps if a suspension cannot be proved. */
export function choosePlaceholder({ setup, permittedAbsent }: Replica, member: MemberId): BootKey {
  return setup.coldStart === "all" && permittedAbsent.includes(member) ? excusedBoot : noBoot;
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

/**
 * The suspended members that the cold start with this roster goes on without. A quorum includes a member whose endpoint
 * hides no cold start.
 *
 * @param adopted the membership of the greatest log; null while that is not known, so that anyone may be suspended
 */
export function listProvedAbsent(
  coldRoster: Roster,
  promises: readonly (Pick<PromiseMessage, "stillAbsent"> & { readonly from: Boot })[],
  adopted: Membership | null,
): readonly MemberId[] {
  const isStillAbsent = (id: MemberId) => {
    const agreeing = promises.filter(({ stillAbsent }) => stillAbsent?.includes(id));
    return isQuorumOfEach([coldRoster], new Set(agreeing.map(({ from }) => from.member)));
  };
  return coldRoster.members
    .filter(({ bootKey }) => bootKey === noBoot)
    .map(({ id }) => id)
    .filter((id) => adopted === null || listSuspended(adopted).includes(id))
    .filter(isStillAbsent);
}

/** A boot with a made-up log counts as silent, because its promise would not count. */
function responds({ peers, awakeMs, setup, view }: Replica, member: MemberId): boolean {
  return [...peers.values()].some(
    ({ boot, connected, heardAwakeMs, report }) =>
      boot.member === member &&
      connected &&
      awakeMs - heardAwakeMs <= setup.suspectAfterMs * 2 &&
      isKnownBeginning(view, report?.beginning ?? noHash),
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
