/** A boot is led from one fork to another (protocol.md, 17.5 to 17.8). */
import assert from "node:assert/strict";
import { entryAt } from "../../../../node/src/consensus/state/log.ts";
import { leave } from "../../contract/roster.ts";
import { blankDisk } from "../../world/disk.ts";
import { mine } from "../chain.ts";
import {
  copyDisks,
  damageDisk,
  isActive,
  lure,
  raiseTerm,
  run,
  startClones,
  takeSnapshot,
  write,
} from "../hosts.ts";
import { give, show, startProcess } from "../process.ts";
import type { Envelope, Group, Process, World } from "../world.ts";
import {
  anchorWrite,
  begin,
  coldStart,
  commit,
  get,
  handOver,
  runUntil,
  type Schedule,
  select,
  settle,
  tryToAnchor,
} from "./steps.ts";

const hasEntries = ({ message }: Envelope) =>
  message.kind === "append" && message.entries.length > 0;

/** C acknowledges B's term-start, loses it to one batch of the clones' log, and then promises to A. */
function cutByPartialBatch(world: World): void {
  const originals = begin(world);
  const underA = world.head;
  write(world, get(originals, "A"), 5);
  const disks = copyDisks(originals);
  runUntil(world, select(originals, "BC"), () => isActive(get(originals, "B")));
  const clones = coldStart(world, disks);
  const guest = get(originals, "C");
  const { log } = guest.replica;
  run(world, [get(clones, "B"), guest], { ticks: 2, until: () => guest.replica.log !== log });
  tryToAnchor(world, select(originals, "AC"), { reads: underA });
}

/** C counts in two logs. It acknowledges an entry of the later one, and then promises there with the earlier, greater one. */
function passedOverPromise(world: World): void {
  const originals = begin(world);
  const others = select(originals, "ABDE");
  const shared = get(originals, "C");
  const later = settle(world, [...startClones(world, copyDisks(others)), shared]);
  handOver(world, later, "B");
  const underB = world.head;
  handOver(world, later, "A");
  const leader = get(later, "A");
  write(world, leader, 1);
  const { index } = leader.replica.log.last;
  runUntil(world, select(later, "ACE"), () => leader.replica.commitIndex >= index);
  commit(world, others, 30);
  lure(world, get(others, "A"), others, [shared]);
  takeSnapshot(world, get(others, "A"));
  run(world, select(originals, "AC"), { ticks: 1, reads: "nothing" });
  const until = () => get(later, "B").replica.leadership?.stage === "starting";
  run(world, select(later, "BCD"), { ticks: 6, reads: underB, until });
  tryToAnchor(world, select(later, "BDE"), { reads: underB });
}

/** Clones commit a tail of A that the other originals have dropped. These then anchor below its end. */
function inheritTail(world: World, originals: Group, absent: Group = []) {
  const old = get(originals, "A");
  write(world, old, 30);
  const clones = coldStart(world, copyDisks([...originals, ...absent]));
  const others = originals.filter((process) => process !== old);
  anchorWrite(world, settle(world, others));
  return { leader: get(clones, "A"), tailIndex: old.replica.log.last.index };
}

function feedTail(world: World, leader: Process, follower: Process, tailIndex: number): void {
  const until = () => follower.replica.log.last.index >= tailIndex;
  run(world, [leader, follower], { ticks: 2, until, reads: leader.block ?? "nothing" });
}

/** Cold-starts from this boot's disk, cut off after a snapshot at `index`, and from empty disks. */
function restartFromSnapshot(world: World, process: Process, index: number): void {
  takeSnapshot(world, process, index);
  const disks = new Map(world.head.ledger.roster.members.map(({ id }) => [id, blankDisk()]));
  disks.set(process.boot.member, damageDisk(process.disk, index, true));
  tryToAnchor(world, startClones(world, disks), { ticks: 40 });
}

function snapshotOfLeader(world: World): void {
  const { leader, tailIndex } = inheritTail(world, begin(world));
  restartFromSnapshot(world, leader, tailIndex);
}

function snapshotOfFollower(world: World): void {
  const originals = begin(world);
  const { leader, tailIndex } = inheritTail(world, originals);
  const follower = startProcess(world, get(originals, "B").boot.member, blankDisk());
  feedTail(world, leader, follower, tailIndex);
  restartFromSnapshot(world, follower, tailIndex);
}

/** E forwards a write to one fork, and gets the response once it holds another's entry of that index and term. */
function lateResponse(world: World): void {
  const originals = begin(world);
  const follower = get(originals, "E");
  const others = select(originals, "ABCD");
  const early = copyDisks(originals);
  handOver(world, others, "B");
  const responding = coldStart(world, early);
  commit(world, responding, 50);
  run(world, [get(responding, "B"), follower], { ticks: 1, delays: hasEntries });
  handOver(world, responding, "A");
  const { leader, tailIndex } = inheritTail(world, settle(world, others), [follower]);
  const { term } = entryAt(get(responding, "B").replica.log, tailIndex) ?? assert.fail();
  assert.equal(entryAt(leader.replica.log, tailIndex)?.term, term);
  feedTail(world, leader, follower, tailIndex);
  give(world, follower, { kind: "write-committed", index: tailIndex, term });
  restartFromSnapshot(world, follower, tailIndex);
}

/** A holds a term-start without B and C, which is not committed. A promise from a longer fork has a commit index past it. */
function foreignCommitIndex(world: World): void {
  const disks = copyDisks(begin(world));
  const group = coldStart(world, disks);
  const longer = coldStart(world, disks);
  const underA = world.head;
  commit(world, longer, 30);
  for (const { boot } of select(longer, "BC"))
    mine(world, { name: "departure", call: leave(boot.member) });
  runUntil(world, longer, () => world.head.ledger.roster.members.length === 1);
  const leader = get(group, "A");
  raiseTerm(world, leader, 10);
  runUntil(world, group, () => leader.replica.leadership?.stage === "starting");
  settle(world, select(group, "BC"), { reads: underA });
  show(world, leader, underA);
  const delays = ({ message }: Envelope) => message.kind === "append";
  tryToAnchor(world, [leader, get(longer, "C")], { delays });
}

/** The originals append a checkpoint that names a cold start, which then inherits it. An older view hides that they went on. */
function inheritedCheckpoint(world: World): void {
  const originals = begin(world);
  const before = world.head;
  const clones = startClones(world, copyDisks(originals));
  runUntil(world, clones, () => world.head.ledger.coldMandate > 0);
  const leader = get(settle(world, originals), "A");
  const lastKind = () => entryAt(leader.replica.log, leader.replica.log.last.index)?.body.kind;
  write(world, leader, 1);
  runUntil(world, originals, () => lastKind() === "checkpoint");
  run(world, [leader], { ticks: 10, reads: before });
  runUntil(world, originals, () => lastKind() === "term-start", { reads: before });
  run(world, [leader, get(clones, "B")], { ticks: 1, reads: before });
  tryToAnchor(world, clones);
}

/** A batch begins before a follower's snapshot of another fork, and ends after it. */
function batchAcrossSnapshot(world: World): void {
  const originals = begin(world);
  const clones = coldStart(world, copyDisks(originals));
  commit(world, originals, 10);
  const pair = [get(clones, "A"), get(originals, "C")];
  takeSnapshot(world, get(pair, "C"));
  run(world, pair, { ticks: 1, delays: () => true });
  write(world, get(pair, "A"), 20);
  run(world, pair, { ticks: 1 });
}

export const changingLogSchedules = {
  "one batch of another fork cuts an acknowledged entry": {
    play: cutByPartialBatch,
    batchBytesMax: 1,
  },
  "a boot promises with a greater log that is superseded": {
    play: passedOverPromise,
    memberCount: 5,
  },
  "a cold start's leader takes a snapshot in the tail that it inherited": {
    play: snapshotOfLeader,
  },
  "a follower gets only the tail that a cold start inherited": {
    play: snapshotOfFollower,
    batchBytesMax: 1,
  },
  "a forwarded write's response arrives in another fork": {
    play: lateResponse,
    memberCount: 5,
    batchBytesMax: 1,
  },
  "a promise brings the commit index of another fork": { play: foreignCommitIndex, chainWaitMs: 0 },
  "a cold start inherits a checkpoint that names it": { play: inheritedCheckpoint },
  "a batch spans a snapshot of another fork": { play: batchAcrossSnapshot },
} satisfies Record<string, Schedule>;
