/** Two logs with different beginnings compete for the anchor (protocol.md, 17.1 and 17.2). */
import { Violation } from "../../oracle/violation.ts";
import { holdsAnchor } from "../adversary.ts";
import {
  copyDisks,
  isActive,
  lure,
  replaceLogs,
  run,
  startClones,
  takeSnapshot,
} from "../hosts.ts";
import { show } from "../process.ts";
import type { Group, World } from "../world.ts";
import {
  anchorWrite,
  begin,
  coldStart,
  commit,
  get,
  runUntil,
  type Schedule,
  select,
  settle,
  tryToAnchor,
} from "./steps.ts";

/** @returns new boots on disks that lack the anchored write, and whose snapshots reach past its index */
function startBehindSnapshots(world: World): Group {
  const originals = begin(world);
  const early = copyDisks(originals);
  commit(world, originals, 30);
  for (const process of originals) takeSnapshot(world, process);
  anchorWrite(world, coldStart(world, early));
  return startClones(world, copyDisks(originals));
}

function oldDisks(world: World): void {
  tryToAnchor(world, startBehindSnapshots(world));
}

/** This is the only schedule in which an endpoint lies. */
function hiddenAnchor(world: World): void {
  const clones = startBehindSnapshots(world);
  const { mandate } = world.head.ledger;
  runUntil(world, clones, () => world.head.ledger.coldMandate > mandate);
  const { head } = world;
  show(world, get(clones, "A"), { ...head, view: { ...head.view, anchor: null } });
  for (const follower of select(clones, "BC")) show(world, follower, head);
  tryToAnchor(world, clones, { reads: "nothing" });
}

/** A further cold start lets the contract take another log again. */
function keptProcesses(world: World): void {
  const originals = begin(world);
  const clones = coldStart(world, copyDisks(originals));
  anchorWrite(world, clones);
  coldStart(world, copyDisks(clones));
  tryToAnchor(world, originals);
}

/** @returns clones that do not know yet that the originals have anchored since their cold start */
function overtakeClones(world: World): Group {
  const originals = begin(world);
  const clones = coldStart(world, copyDisks(originals));
  anchorWrite(world, settle(world, originals));
  return clones;
}

function race(world: World): void {
  tryToAnchor(world, overtakeClones(world), { reads: "nothing" });
}

function informedFollowers(world: World): void {
  const originals = begin(world);
  const clones = coldStart(world, copyDisks(originals));
  settle(world, originals);
  anchorWrite(world, clones);
  for (const follower of select(originals, "BC")) show(world, follower, world.head);
  tryToAnchor(world, originals, { reads: "nothing" });
}

/** No anchored entry is at stake, but the leader would acknowledge writes that cannot last. */
function informedLeader(world: World): void {
  const clones = overtakeClones(world);
  run(world, clones, { ticks: 5 });
  if (clones.some(isActive))
    throw new Violation("an overtaken log does not serve", "its leader has read the anchor");
}

/** The anchor would stay, but no disk might be left from which the cluster can go on. */
function overtakenLeader(world: World): void {
  const originals = begin(world);
  const clones = coldStart(world, copyDisks(originals));
  anchorWrite(world, clones);
  commit(world, originals, 30);
  const leader = get(originals, "A");
  const guest = get(clones, "B");
  lure(world, leader, originals, [guest]);
  takeSnapshot(world, leader);
  show(world, guest, world.head);
  replaceLogs(world, leader, [guest]);
  if (!holdsAnchor(world, guest.disk))
    throw new Violation("a member keeps the anchored log", `${guest.name} has read the anchor`);
}

export const overtakingSchedules = {
  "old disks have snapshots past the anchor": { play: oldDisks },
  "the only member's old disk has a snapshot past the anchor": { play: oldDisks, memberCount: 1 },
  "the anchor is hidden from the leader of old disks": { play: hiddenAnchor },
  "kept processes wake after their clones have anchored": { play: keptProcesses },
  "kept processes anchor before their clones": { play: race },
  "only followers read that they are overtaken, under revision 3": {
    play: informedFollowers,
    contractRevision: 3,
  },
  "a leader reads that it is overtaken": { play: informedLeader },
  "an overtaken leader sends its snapshot to the anchored log": { play: overtakenLeader },
} satisfies Record<string, Schedule>;
