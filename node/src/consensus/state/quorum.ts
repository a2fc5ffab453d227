import type { MemberId } from "./ids.ts";
import type { Roster } from "./roster.ts";

/** The smallest number of members that form a majority. Any two majorities share a member. */
export function quorumSize(memberCount: number): number {
  return Math.floor(memberCount / 2) + 1;
}

/** True when `voters` holds a quorum of each roster. Joint quorums make membership changes safe. */
export function isQuorumOfEach(rosters: readonly Roster[], voters: ReadonlySet<MemberId>): boolean {
  return rosters.every(({ members }) => {
    const voteCount = members.filter(({ id }) => voters.has(id)).length;
    return voteCount >= quorumSize(members.length);
  });
}

/** True when `voters` holds every member of each roster. */
export function isAllOfEach(rosters: readonly Roster[], voters: ReadonlySet<MemberId>): boolean {
  return rosters.every(({ members }) => members.every(({ id }) => voters.has(id)));
}

/**
 * True when every quorum of each roster has a member in `subset`, because the other members are too few to form a
 * quorum.
 */
export function isInEveryQuorum(
  rosters: readonly Roster[],
  subset: ReadonlySet<MemberId>,
): boolean {
  return rosters.every(({ members }) => {
    const outsideCount = members.filter(({ id }) => !subset.has(id)).length;
    return outsideCount < quorumSize(members.length);
  });
}

/**
 * The greatest index that a quorum of each roster has reached.
 *
 * @param reached highest index of each member that counts; a member that is missing holds nothing
 */
export function indexHeldByQuorum(
  rosters: readonly Roster[],
  reached: ReadonlyMap<MemberId, number>,
): number {
  return indexHeldBy(rosters, reached, quorumSize);
}

/** The greatest index that every member of each roster has reached. */
export function indexHeldByAll(
  rosters: readonly Roster[],
  reached: ReadonlyMap<MemberId, number>,
): number {
  return indexHeldBy(rosters, reached, (memberCount) => memberCount);
}

function indexHeldBy(
  rosters: readonly Roster[],
  reached: ReadonlyMap<MemberId, number>,
  requiredCount: (memberCount: number) => number,
): number {
  const perRoster = rosters.map(({ members }) => {
    const descending = members.map(({ id }) => reached.get(id) ?? 0).sort((a, b) => b - a);
    return descending[requiredCount(members.length) - 1] ?? 0;
  });
  return perRoster.length === 0 ? 0 : Math.min(...perRoster);
}
