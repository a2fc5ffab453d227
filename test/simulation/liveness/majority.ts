/** Chooses the majority that must serve, and repairs its machines and the links between them. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Roster } from "../../../node/src/consensus/state/roster.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import { rostersInPlay } from "../faults/taint.ts";
import { letterAt } from "../names.ts";
import { repairEndpoint } from "../world/chain.ts";
import { blankDisk } from "../world/disk.ts";
import { type Host, hasMadeUpLog } from "../world/host.ts";
import { endProcess, startProcess } from "../world/machines.ts";
import type { World } from "../world/world.ts";

/**
 * Adds hosts until `majority` is a quorum of each roster in play. Revoked members do not count, because they cannot vote.
 *
 * @returns false if too few hosts can take part
 */
export function completeMajority(world: World, majority: Host[], random: Random): boolean {
  const { chain, hosts } = world;
  if (chain.head().mandate === 0) return false;
  const counts = (host: Host) => canTakePart(host) && !chain.head().revoked.has(host.member);
  for (const roster of rostersInPlay(world)) {
    const eligible = listHosts(hosts, roster).filter(counts);
    const needed = quorumSize(roster.members.length);
    if (eligible.length < needed) return false;
    while (eligible.filter((host) => majority.includes(host)).length < needed) {
      addToMajority(
        world,
        majority,
        random.pick(eligible.filter((host) => !majority.includes(host))),
      );
    }
  }
  return true;
}

export function listHosts(hosts: readonly Host[], { members }: Roster): readonly Host[] {
  return hosts.filter(({ member }) => members.some(({ id }) => id === member));
}

/** False if its machine is lost, or holds a made-up log, which must be erased first. */
export function canTakePart(host: Host): boolean {
  const { purpose, processes, awaited } = host;
  if (purpose === "gone" || [...awaited].some(({ madeUp }) => madeUp)) return false;
  return !processes.some(({ disk, replica }) => disk.madeUp || hasMadeUpLog(host, disk, replica()));
}

/** An operator can also bring back a member whose made-up log has been replaced by the true one. */
export function canReturn(host: Host): boolean {
  const { processes, begun } = host;
  const holdsTrueLog =
    processes.length > 0 &&
    processes.every(({ replica }) => begun.has(replica().membership.beginning));
  return canTakePart(host) || (holdsTrueLog && host.purpose !== "gone");
}

/** A bad host could simply stop its node, so this one stops lying and cloning. Its endpoint's other faults stay. */
export function addToMajority(world: World, majority: Host[], host: Host): void {
  const { chain, network, refused, misled, scenario, trace } = world;
  trace.note(() => `${letterAt(host.site)} belongs to the majority`);
  majority.push(host);
  network.connect(majority.map(({ site }) => site));
  host.writeMs = scenario.writeMs;
  host.hearers = null;
  const kept = host.processes.at(-1);
  for (const process of [...host.processes]) if (process !== kept) endProcess(world, process);
  const endpoint = chain.endpoints[host.site];
  const wasLiedTo = endpoint?.lie !== null || (kept !== undefined && misled.has(kept.boot.bootKey));
  if (endpoint !== undefined && wasLiedTo) repairEndpoint(endpoint);
  const disk = [...host.awaited][0] ?? host.rightDisk ?? blankDisk();
  host.awaited.clear();
  if (host.purpose === "absent") host.purpose = "leaving";
  if (kept === undefined) startProcess(world, host, disk);
  else {
    refused.delete(kept.boot.bootKey);
    kept.resume();
  }
}
