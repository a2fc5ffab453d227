/**
 * The people who run the machines. They start nodes and make members leave, end a machine only once no roster that
 * matters lists it, restart removed members, and stay within the fault model.
 */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Roster } from "../../../node/src/consensus/state/roster.ts";
import { attesters } from "../attestation/knowledge.ts";
import { leave, revoke } from "../contract/roster.ts";
import { isInPlay, rostersInPlay, taintedTooMany } from "../faults/taint.ts";
import { letterAt, siteOf } from "../names.ts";
import { isRefused } from "../process/attestation.ts";
import { blankDisk } from "./disk.ts";
import { type Host, hasMadeUpLog } from "./host.ts";
import { endAll, endProcess, forgetFormerDisks, startProcess } from "./machines.ts";
import type { World } from "./world.ts";

export function join(world: World, host: Host, disk: "kept" | "lost"): void {
  if (host.purpose !== "absent" || isRevoked(world, host)) return;
  host.purpose = "serving";
  startAgain(world, host, disk);
}

export function depart(
  world: World,
  host: Host,
  { staysUp, by }: { readonly staysUp: boolean; readonly by: "operator" | "owner" },
): void {
  if (host.purpose !== "serving" || !canDoWithout(world, host)) return;
  // The chain may still take back the genesis of a recovery, which would then need this member again.
  if (world.recoveries > 0 && world.oracle.committedTo() === 0) return;
  if (by === "owner" && !canVoteWithout(world, host)) return;
  host.purpose = "leaving";
  host.staysUp = staysUp;
  const [word, call] = by === "owner" ? ["revocation", revoke] : ["departure", leave];
  const name = `${word} of ${letterAt(host.site)}`;
  world.chain.send(by === "owner" ? null : host.site, { name, call: call(host.member) });
}

/**
 * Loses one host for good, at most one per run. There must be a quorum without it and without those that are leaving.
 */
export function lose(world: World, host: Host): void {
  if (world.hosts.some(({ purpose }) => purpose === "gone")) return;
  if (host.purpose !== "serving") return;
  if (!canDoWithout(world, host, 1) || !canVoteWithout(world, host)) return;
  if (!rostersInPlay(world).every((roster) => hasQuorumWithout(roster, host))) return;
  host.purpose = "gone";
  endAll(world, host);
}

/** To be called at regular intervals. */
export function reviewHosts(world: World): void {
  for (const host of world.hosts) {
    if (world.calm.now) {
      emptyDisks(world, host);
      forgetFormerDisks(world, host);
      if (mustRegisterAgain(world, host)) registerAgain(world, host);
    }
    if (host.purpose !== "serving" && host.purpose !== "leaving") continue;
    const waits = waitsUnderDeadBoot(world, host);
    if (!waits && (isListed(world, host) || isInPlay(world, host))) continue;
    if (host.purpose === "leaving" || isRevoked(world, host)) {
      host.purpose = "absent";
      if (!host.staysUp) endAll(world, host);
    } else if (host.processes.some(({ boot }) => world.enrolled.has(boot.bootKey))) {
      // It was a member or pending, so a new boot registers again.
      startAgain(world, host, world.random.chance(0.5) ? "kept" : "lost");
    }
  }
}

/** True if its removal is not committed, and a running boot cannot verify it without the contract's record (11.8). */
export function mustRegisterAgain(world: World, host: Host): boolean {
  const { hosts, enrolled } = world;
  const bootKey = host.processes.at(-1)?.boot.bootKey;
  if (bootKey === undefined || isListed(world, host) || isRevoked(world, host)) return false;
  const isRegistering = host.purpose === "serving" && !enrolled.has(bootKey);
  if (isRegistering || !isInPlay(world, host)) return false;
  return hosts.some(({ processes }) =>
    processes.some((process) => attesters.get(process)?.failures.has(bootKey)),
  );
}

export function registerAgain(world: World, host: Host): void {
  host.purpose = "serving";
  startAgain(world, host, "kept");
}

/**
 * Empties the disk of a node that reports that no other accepts its log, because the contract does not show its
 * beginning.
 */
function emptyDisks(world: World, host: Host): void {
  for (const process of [...host.processes]) {
    if (!hasMadeUpLog(host, process.disk, process.replica())) continue;
    endProcess(world, process);
    const blank = blankDisk();
    // A made-up log is on the right disk only if the member was out of play at the time, so nothing is lost with it.
    if (host.rightDisk === process.disk) host.rightDisk = blank;
    startProcess(world, host, blank);
  }
}

/**
 * A smaller roster allows fewer tainted members, so hosts with a running right process end their others.
 *
 * @returns whether the fault model then allows the roster
 */
export function makeRoomFor(world: World, roster: Roster): boolean {
  for (;;) {
    const excess = taintedTooMany(world, roster);
    if (excess.length === 0) return true;
    const host = excess.find(({ processes, rightDisk }) =>
      processes.some(({ disk }) => disk === rightDisk),
    );
    if (host === undefined) return false;
    for (const process of [...host.processes]) {
      if (process.disk !== host.rightDisk) endProcess(world, process);
    }
    for (const disk of [...host.awaited]) if (disk !== host.rightDisk) host.awaited.delete(disk);
  }
}

/** Restarts a host. If a roster in play still lists its member, it gets its right disk, if there is one. */
function startAgain(world: World, host: Host, disk: "kept" | "lost"): void {
  endAll(world, host);
  const matters = isInPlay(world, host) || isListed(world, host);
  const from = (matters || disk === "kept" ? host.rightDisk : null) ?? blankDisk();
  if (!matters) host.rightDisk = from;
  startProcess(world, host, from);
}

/** Whether the remaining members could still do everything that is required of them. */
function canDoWithout(world: World, host: Host, lost = 0): boolean {
  const { chain, hosts } = world;
  const { mandate: term, roster, departing, revoked } = chain.head();
  const goes = (site: number) =>
    hosts[site]?.purpose !== "serving" || isRefused(world, hosts[site]);
  if (term === 0) return false;
  const rest = roster.members.filter(({ id }) => siteOf(id) !== host.site);
  const gone = rest.filter(({ id }) => hosts[siteOf(id)]?.purpose === "gone").length + lost;
  const staying = rest.filter(
    ({ id }) => !goes(siteOf(id)) && !departing.has(id) && !revoked.has(id),
  ).length;
  return staying > 0 && staying >= quorumSize(staying + gone);
}

/** A change of members that is not committed yet also needs a quorum of the roster before it. */
function hasQuorumWithout({ members }: Roster, { member }: Host): boolean {
  const isListed = members.some(({ id }) => id === member);
  return !isListed || members.length - 1 >= quorumSize(members.length);
}

/** Revoked members do not vote. */
function canVoteWithout({ chain, hosts }: World, host: Host): boolean {
  const { roster, revoked } = chain.head();
  const voters = roster.members.filter(
    ({ id }) =>
      siteOf(id) !== host.site && !revoked.has(id) && hosts[siteOf(id)]?.purpose !== "gone",
  );
  return voters.length >= quorumSize(roster.members.length);
}

export function isRevoked({ chain }: World, { member }: Host): boolean {
  return chain.head().revoked.has(member);
}

export function isListed({ chain }: World, { member }: Host): boolean {
  const { roster, pending } = chain.head();
  return [...roster.members, ...pending].some(({ id }) => id === member);
}

/** True if the chain took back its latest registration and kept an earlier one. */
function waitsUnderDeadBoot({ chain, enrolled }: World, { member, processes }: Host): boolean {
  const listed = chain.head().pending.find(({ id }) => id === member);
  if (listed === undefined || processes.length === 0) return false;
  return processes.every(
    ({ boot }) => boot.bootKey !== listed.bootKey && enrolled.has(boot.bootKey),
  );
}
