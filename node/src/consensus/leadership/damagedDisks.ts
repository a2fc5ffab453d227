/**
 * Disks that have lost data (protocol.md, 3.10 and 10.11).
 *
 * An acknowledged entry is on the disks of some quorum. A cold start finds the entry if one member of that quorum has
 * an intact disk. Nobody knows which quorum it was, so every quorum needs a member with an intact disk.
 */
import type { MemberId } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import { asCandidate, emit, type Replica, type Step, stay } from "../state/replica.ts";
import type { Roster } from "../state/roster.ts";
import { listDispensable, listOmissible } from "./omissibleMembers.ts";
import { listResponding } from "./peers.ts";

export type DamagedDisk = { readonly member: MemberId; readonly damageId: string };

/** The damaged disks that block a necessary cold start, according to the peers' reports. Empty if no disk blocks it. */
export function findBlockingDisks(replica: Replica): readonly DamagedDisk[] {
  const { view } = replica;
  if (view === null) return [];
  const rosters = [view.roster, ...(asCandidate(replica)?.provisionalLog?.jointRosters ?? [])];
  const disks = rosters.flatMap((roster) => findBlockingDisksIn(replica, roster));
  return [...new Map(disks.map((disk) => [disk.member, disk])).values()];
}

function findBlockingDisksIn(replica: Replica, roster: Roster): readonly DamagedDisk[] {
  const responding = listResponding(replica, roster);
  const damaged = responding.flatMap(({ boot, damageId }) =>
    damageId === undefined ? [] : [{ member: boot.member, damageId }],
  );
  if (damaged.length === 0) return [];
  const quorum = quorumSize(roster.members.length);
  // The cold start waits for the other silent members anyway, and their disks may be intact.
  const suspended = listDispensable(replica);
  const abandonedCount = listOmissible(replica, roster, responding).filter(
    (id) => !suspended.includes(id),
  ).length;
  // A suspended member takes part only if another one is missing, or if it leads.
  const needed = damaged.filter(
    ({ member }) =>
      abandonedCount > 0 || member === replica.view?.leader || !suspended.includes(member),
  );
  return responding.length >= quorum && needed.length + abandonedCount >= quorum ? needed : [];
}

/**
 * A normal boot has recovered everything that its member had lost, so its disk is intact once these writes are durable.
 */
export function clearMarkIfRejoined(replica: Replica): Step {
  if (replica.damage === null || replica.status !== "normal") return stay(replica);
  return emit(
    { ...replica, damage: null },
    { kind: "persist", writes: [{ kind: "clear-damage" }] },
  );
}
