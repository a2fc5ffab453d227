/**
 * The members that the next cold start could go on without, as far as the reports show. This decides what a leader asks
 * the contract for. Whom it then omits is decided by the promises (omittedMembers.ts).
 */
import { greatestLog } from "../state/greatestLog.ts";
import { isPlaceholder, type MemberId } from "../state/ids.ts";
import { listSuspended } from "../state/membership.ts";
import { isAbsentSince } from "../state/omissions.ts";
import { isQuorumOfEach } from "../state/quorum.ts";
import { asCandidate, type Replica } from "../state/replica.ts";
import type { Roster } from "../state/roster.ts";
import { listSilent } from "./omittedMembers.ts";
import { type Candidate, listResponding } from "./peers.ts";

/**
 * The members of `roster` that do not respond, and that a new cold start may omit.
 *
 * @param hasWaited false while they may only be slow to connect. Until then only suspended members are omitted.
 */
export function listOmissible(
  replica: Replica,
  roster: Roster,
  responding: readonly Candidate[],
  hasWaited = true,
): readonly MemberId[] {
  const { setup, permittedAbsent } = replica;
  const silent = listSilent(roster, responding);
  if (silent.length === 0 || (hasWaited && setup.coldStart === "majority")) return silent;
  const omissible = [...listDispensable(replica), ...(hasWaited ? permittedAbsent : [])];
  return silent.filter((id) => omissible.includes(id));
}

/** The suspended members that a cold start does not need, by the greatest log that this replica has heard of. */
export function listDispensable(replica: Replica): readonly MemberId[] {
  const { view } = replica;
  if (view === null) return [];
  const promised = asCandidate(replica)?.provisionalLog ?? null;
  const logs = [
    ...listResponding(replica, view.roster),
    ...(promised === null
      ? []
      : [
          {
            ...promised.membership,
            last: promised.last,
            suspended: listSuspended(promised.membership),
          },
        ]),
  ];
  if (logs.length === 0) return [];
  const { suspended, beginning } = greatestLog(logs);
  return view.roster.members
    .map(({ id }) => id)
    .filter((id) => suspended.includes(id) && isAbsentSince(replica, id, beginning))
    .filter((id) => !isDoubted(replica, id));
}

/** True if so many promises in this leader's cold start lack the member's absence that no quorum can state it. */
function isDoubted(replica: Replica, member: MemberId): boolean {
  const candidacy = asCandidate(replica);
  if (candidacy?.cold !== true) return false;
  const { roster, promises } = candidacy;
  const mayAgree = roster.members.filter(({ bootKey }) => {
    const promise = promises.get(bootKey)?.promise;
    return (
      !isPlaceholder(bootKey) && (promise === undefined || promise.stillAbsent?.includes(member))
    );
  });
  return !isQuorumOfEach([roster], new Set(mayAgree.map(({ id }) => id)));
}
