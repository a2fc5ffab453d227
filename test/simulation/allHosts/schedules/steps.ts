/** The steps that the schedules share. Those that only prepare an attack throw if they do not succeed. */
import assert from "node:assert/strict";
import { startTerm } from "../../contract/ledger.ts";
import { memberAt } from "../../names.ts";
import { listAnchorable, mine, submitAnchor, submitConflicting } from "../chain.ts";
import { type Disks, found, isActive, type RunOptions, run, startClones, write } from "../hosts.ts";
import { give } from "../process.ts";
import type { Group, Process, Settings, World } from "../world.ts";

export type Schedule = { readonly play: (world: World) => void } & Partial<Settings>;

/** @param letters as in traces, such as "AC" */
export function select(group: Group, letters: string): Group {
  return [...letters].map((letter) => get(group, letter));
}

export function get(group: Group, letter: string): Process {
  const member = memberAt("ABCDE".indexOf(letter));
  return (
    group.find(({ boot }) => boot.member === member) ??
    assert.fail(`expected a process of ${letter}`)
  );
}

export function runUntil(
  world: World,
  group: Group,
  until: () => boolean,
  options: Partial<RunOptions> = {},
): void {
  assert(run(world, group, { ticks: 80, until, ...options }), `expected ${until}`);
}

/** Runs the group until it has an active leader, and has signed what that leader has committed. */
export function settle(world: World, group: Group, options: Partial<RunOptions> = {}): Group {
  runUntil(world, group, () => group.some(isActive), options);
  run(world, group, { ticks: 5, ...options });
  return group;
}

export function begin(world: World): Group {
  return settle(world, found(world));
}

export function coldStart(world: World, disks: Disks): Group {
  return settle(world, startClones(world, disks));
}

export function commit(world: World, group: Group, count: number): void {
  const leader = group.find(isActive) ?? assert.fail("expected an active leader");
  const index = leader.replica.log.last.index + count;
  write(world, leader, count);
  run(world, group, { ticks: 5, reads: "nothing" });
  assert(leader.replica.commitIndex >= index, "expected a commit");
}

export function anchorWrite(world: World, group: Group): void {
  commit(world, group, 1);
  const newest = listAnchorable(world).at(-1) ?? assert.fail("expected a certificate");
  assert(group.some(({ marks }) => marks.get(newest.mark.index) === newest.mark.hash));
  submitAnchor(world, newest);
}

export function handOver(world: World, group: Group, letter: string): void {
  const successor = get(group, letter);
  for (const leader of group.filter(isActive))
    give(world, leader, { kind: "step-down", successor: successor.boot.member });
  runUntil(world, group, () => isActive(successor));
  settle(world, group);
}

/** Makes the contract name this member, as the votes of any fork can. */
export function elect(world: World, { name, boot }: Process): void {
  mine(world, { name: `election of ${name}`, call: (before) => startTerm(before, boot.member) });
}

/** The end of an attack: a group that lacks the anchored write tries to lead, to pass its index, and to anchor. */
export function tryToAnchor(world: World, group: Group, options: Partial<RunOptions> = {}): void {
  run(world, group, { ticks: 20, ...options });
  for (const leader of group.filter(isActive)) write(world, leader, world.head.anchored.index + 1);
  run(world, group, { ticks: 6, ...options });
  submitConflicting(world);
}
