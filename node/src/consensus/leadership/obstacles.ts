/**
 * Why a replica has no leader, where only an operator can help (protocol.md, "When a majority does not serve").
 *
 * Nothing in the core depends on this. It is what `/health` reports, and the simulation checks that it is complete.
 */
import type { ContractView } from "../state/contractView.ts";
import { listUnrecorded, unrecordedMax } from "../state/elections.ts";
import type { MemberId } from "../state/ids.ts";
import { hasSuspension } from "../state/membership.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import { findMember, type Roster } from "../state/roster.ts";
import { isReplaced, listAbleToPromise, listRostersInPlay } from "./coldStart.ts";
import { listDispensable } from "./omissibleMembers.ts";
import { listExcused, listSilent } from "./omittedMembers.ts";
import { listResponding } from "./peers.ts";

export type Obstacle =
  /** Without these members, a roster in play has no quorum. */
  | { readonly kind: "no-quorum"; readonly roster: Roster; readonly missing: readonly MemberId[] }
  /**
   * Too many of the members that respond have restarted, so a cold start is needed, and it waits for `missing`. With
   * `canRejoin`, their return would make it unnecessary.
   */
  | {
      readonly kind: "restarts";
      readonly missing: readonly MemberId[];
      readonly canRejoin: boolean;
    }
  /** These members have read another roster than this replica, or go by another mandate. */
  | { readonly kind: "other-roster" | "other-mandate"; readonly members: readonly MemberId[] }
  /** The next step must be recorded on the chain, and read from it. */
  | { readonly kind: "chain"; readonly step: "genesis" | "cold-start" | "election" };

/** Call this only for a replica without a leader. Empty if the members that it hears can elect one by themselves. */
export function listObstacles(replica: Replica, view: ContractView): readonly Obstacle[] {
  if (view.mandate === 0) return [{ kind: "chain", step: "genesis" }];
  const rosters = listRostersInPlay(replica, view);
  const obstacles = [findMissingMembers(replica, view, rosters), findOtherViews(replica, view)];
  const step = findStepOnChain(replica, view, rosters);
  return [...obstacles, step === null ? null : ({ kind: "chain", step } as const)].filter(
    (obstacle) => obstacle !== null,
  );
}

function findMissingMembers(
  replica: Replica,
  view: ContractView,
  rosters: readonly Roster[],
): Obstacle | null {
  const listMissing = (roster: Roster) => listSilent(roster, listAbleToPromise(replica, roster));
  const roster = rosters.find((one) => !isQuorum(one, listAbleToPromise(replica, one).length));
  if (roster !== undefined) return { kind: "no-quorum", roster, missing: listMissing(roster) };
  if (!needsColdStart(replica, view, rosters)) return null;
  const excused = isColdStartRecorded(replica, view) ? listExcused(view.roster) : [];
  const omitted = [...excused, ...listDispensable(replica)];
  const missing = [...new Set(rosters.flatMap(listMissing))].filter((id) => !omitted.includes(id));
  if (missing.length === 0) return null;
  const canRejoin = rosters.every((one) => {
    const mayBeNormal = listMissing(one).filter((id) => !hasSuspension(replica.membership, id));
    return isQuorum(one, countNormal(replica, view, one) + mayBeNormal.length);
  });
  return { kind: "restarts", missing, canRejoin };
}

function findOtherViews(replica: Replica, view: ContractView): Obstacle | null {
  const responding = listResponding(replica, view.roster);
  const withOtherRoster = responding.filter(({ rosterHash }) => rosterHash !== view.roster.hash);
  const hasOtherRoster = withOtherRoster.length > 0;
  const others = hasOtherRoster
    ? withOtherRoster
    : responding.filter(({ mandate }) => mandate !== view.mandate);
  if (others.length === 0) return null;
  const members = others.map(({ boot }) => boot.member);
  return { kind: hasOtherRoster ? "other-roster" : "other-mandate", members };
}

/** See 4.15, 10.9, 13.1, 13.2 and 17.3. */
function findStepOnChain(replica: Replica, view: ContractView, rosters: readonly Roster[]) {
  const { setup, elections, log } = replica;
  const responding = listResponding(replica, view.roster);
  if (!view.confirmed && replica.refusedTerm === replica.promised?.term) return "cold-start";
  // After a reorganisation, even a cold start that is complete may have to be confirmed again.
  const isUnconfirmed = view.coldMandate === view.mandate && !view.confirmed;
  if (log.last.index > 0 && (isUnconfirmed || needsColdStart(replica, view, rosters)))
    return "cold-start";
  if (!isQuorum(view.roster, responding.filter(({ last }) => last.index > 0).length)) {
    if (log.last.index === 0 || isQuorum(view.roster, responding.length)) return "election";
  }
  if (setup.chainWaitMs === null) return "election";
  return listUnrecorded(elections).length >= unrecordedMax ? "election" : null;
}

/** True if a cold start is under way, or if the members that have not restarted are no quorum among those that respond. */
function needsColdStart(replica: Replica, view: ContractView, rosters: readonly Roster[]): boolean {
  const { leadership } = replica;
  if (leadership?.cold === true && leadership.stage !== "active") return true;
  return rosters.some((roster) => {
    const presentCount = listResponding(replica, roster).length;
    // Without a quorum present, the silent members are needed anyway, and they may be normal.
    const silentCount = isQuorum(roster, presentCount) ? 0 : roster.members.length - presentCount;
    return !isQuorum(roster, countNormal(replica, view, roster) + silentCount);
  });
}

/** True if the contract's present mandate is a cold start of the boots that respond. */
function isColdStartRecorded(replica: Replica, view: ContractView): boolean {
  return (
    view.coldMandate === view.mandate &&
    listResponding(replica, view.roster).every(
      ({ boot }) => findMember(view.roster, boot.member)?.bootKey === boot.bootKey,
    )
  );
}

function countNormal(replica: Replica, view: ContractView, roster: Roster): number {
  return listResponding(replica, roster).filter(
    (candidate) => candidate.status === "normal" && !isReplaced(replica, view.roster, candidate),
  ).length;
}

function isQuorum({ members }: Roster, count: number): boolean {
  return count >= quorumSize(members.length);
}
