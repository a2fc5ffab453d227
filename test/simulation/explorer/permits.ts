/**
 * The members that a leader may not hear before a cold start, and the owner's permit to omit them (protocol.md, 10.13).
 * The owner permits only what cannot lose writes at that time. A host may still turn bad afterwards.
 */
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { isQuorumOfEach } from "../../../node/src/consensus/state/quorum.ts";
import type { Roster } from "../../../node/src/consensus/state/roster.ts";
import { permitColdStart } from "../contract/mandates.ts";
import { memberAt } from "../names.ts";
import { type Cluster, currentLedger, type Draft } from "./cluster.ts";
import { publish } from "./contract.ts";

/** Every set of members and former members without which this leader still hears a quorum, except the empty set. */
export function listAbsences(cluster: Cluster, leader: MemberId): readonly MemberId[][] {
  const { roster } = currentLedger(cluster);
  const members = new Set(listRosters(cluster).flatMap((one) => one.members.map(({ id }) => id)));
  const leavesQuorum = (absent: readonly MemberId[]) =>
    isQuorumOfEach([roster], new Set([...members].filter((id) => !absent.includes(id))));
  const absences: MemberId[][] = [[]];
  for (const id of [...members].sort()) {
    if (id !== leader) absences.push(...absences.map((some) => [...some, id]).filter(leavesQuorum));
  }
  return absences.slice(1);
}

/** @returns false if the owner or the contract would not allow it */
export function permit(draft: Draft, absent: readonly MemberId[]): boolean {
  if (mayLoseWrites(draft, absent)) return false;
  return publish(draft, permitColdStart(absent)(currentLedger(draft), 0));
}

/** True if some members are omitted, and they are a quorum together with those whose hosts have turned bad. */
export function mayLoseWrites(cluster: Cluster, omitted: readonly MemberId[]): boolean {
  if (omitted.length === 0) return false;
  const doubtful = new Set([...omitted, ...[...cluster.turnedSites].map(memberAt)]);
  return listRosters(cluster).some((roster) => isQuorumOfEach([roster], doubtful));
}

/** The contract's roster, and those that are in play in any true log. */
function listRosters(cluster: Cluster): readonly Roster[] {
  const { roster, beginnings } = currentLedger(cluster);
  const logged = cluster.machines
    .map(({ replica }) => replica.membership)
    .filter(({ beginning }) => beginnings.includes(beginning))
    .flatMap(({ rosters }) => rosters.map((open) => open.roster));
  return [roster, ...logged];
}
