/** The boots that a cold start names try to begin a second log with it (protocol.md, 17.4). */
import { blankDisk } from "../../world/disk.ts";
import {
  copyDisks,
  damageDisk,
  lure,
  replaceLogs,
  run,
  startClones,
  takeSnapshot,
  write,
} from "../hosts.ts";
import { show, startProcess } from "../process.ts";
import type { Group, Process, World } from "../world.ts";
import {
  anchorWrite,
  begin,
  coldStart,
  commit,
  elect,
  get,
  handOver,
  runUntil,
  type Schedule,
  select,
  settle,
  tryToAnchor,
} from "./steps.ts";

function withClone(world: World, group: Group, letter: string): Group {
  const old = get(group, letter);
  return group.with(group.indexOf(old), startProcess(world, old.boot.member, old.disk));
}

function replacedBoots(world: World): void {
  const named = coldStart(world, copyDisks(begin(world)));
  const coldBlock = world.head;
  let group = named;
  for (const letter of "BC") group = settle(world, withClone(world, group, letter));
  handOver(world, group, "B");
  group = withClone(world, group, "A");
  const leader = get(group, "B");
  const { log } = leader.replica;
  runUntil(world, group, () => leader.replica.log !== log);
  // The named leader gets the entry that replaces it, but does not learn of its commit.
  run(world, [leader, get(named, "A")], { ticks: 1 });
  anchorWrite(world, settle(world, group));
  tryToAnchor(world, named, { reads: coldBlock });
}

/** Snapshots of the former log erase every trace of the cold start from the logs of its boots. */
function overwrittenBoots(world: World): void {
  const originals = begin(world);
  const underA = world.head;
  handOver(world, originals, "B");
  const underB = world.head;
  const named = coldStart(world, copyDisks(originals));
  const coldBlock = world.head;
  handOver(world, named, "A");
  anchorWrite(world, named);
  commit(world, originals, 30);
  for (const [letter, block, guests] of [
    ["B", underB, "AC"],
    ["A", underA, "B"],
  ] as const) {
    const leader = get(originals, letter);
    show(world, leader, block);
    lure(world, leader, originals, select(named, guests));
    takeSnapshot(world, leader);
    replaceLogs(world, leader, select(named, guests));
  }
  tryToAnchor(world, named, { reads: coldBlock });
}

/**
 * The leader begins its cold start behind a long log, and then behind a short one of a higher term. The first attempt's disk has the
 * anchor's beginning, and a snapshot of the former log covers the anchor's index.
 */
function abandonedAttempt(world: World): void {
  const originals = begin(world);
  const [a, b, c] = [get(originals, "A"), get(originals, "B"), get(originals, "C")];
  const isStarting = ({ replica }: Process) => replica.leadership?.stage === "starting";
  const early = copyDisks([c]);
  write(world, a, 30);
  const tailIndex = a.replica.log.last.index;
  for (let round = 0; round < 6; round += 1) {
    elect(world, b);
    show(world, b, world.head);
  }
  runUntil(world, [b, c], () => isStarting(b));
  const named = startClones(world, new Map([...copyDisks([a, b]), ...early]));
  elect(world, a);
  settle(world, [a, c]);
  takeSnapshot(world, c, tailIndex);

  const leader = get(named, "A");
  runUntil(world, named, () => world.head.ledger.coldMandate > 0, {
    delays: ({ message }) => message.kind !== "report",
  });
  runUntil(world, select(named, "AC"), () => isStarting(leader), { withholds: true });
  const disks = new Map(copyDisks([leader]));
  run(world, select(named, "AB"), { ticks: 15, withholds: true });
  anchorWrite(world, settle(world, select(named, "AB")));
  disks.set(b.boot.member, blankDisk()).set(c.boot.member, damageDisk(c.disk, tailIndex, true));
  elect(world, c);
  tryToAnchor(world, startClones(world, disks));
}

export const repeatedColdStartSchedules = {
  "replaced boots repeat their cold start": { play: replacedBoots },
  "boots repeat their cold start behind a snapshot of the former log": { play: overwrittenBoots },
  "a leader begins its cold start behind two different logs": {
    play: abandonedAttempt,
    coldStart: "majority",
  },
} satisfies Record<string, Schedule>;
