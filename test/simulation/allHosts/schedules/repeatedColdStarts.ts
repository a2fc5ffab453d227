/** The boots that a cold start names try to begin a second log with it (protocol.md, 17.4). */
import { copyDisks, lure, replaceLogs, run, takeSnapshot } from "../hosts.ts";
import { show, startProcess } from "../process.ts";
import type { Group, World } from "../world.ts";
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
  anchorWrite(world, named);
  handOver(world, named, "A");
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

export const repeatedColdStartSchedules = {
  "replaced boots repeat their cold start": { play: replacedBoots },
  "boots repeat their cold start behind a snapshot of the former log": { play: overwrittenBoots },
} satisfies Record<string, Schedule>;
