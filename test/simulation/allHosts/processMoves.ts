/** The moves that wake, connect and mislead the processes that the hosts have kept. */
import { entryAt } from "../../../node/src/consensus/state/log.ts";
import { asLeader } from "../../../node/src/consensus/state/replica.ts";
import {
  type Adversary,
  advance,
  drawReads,
  keep,
  listColdBlocks,
  pickGroup,
  pickPreferred,
  pickRecent,
} from "./adversary.ts";
import { deliver, isActive, lure, replaceLogs, run, takeSnapshot, write } from "./hosts.ts";
import { give, show } from "./process.ts";
import type { Group, Process } from "./world.ts";

export function resume(adversary: Adversary): void {
  const { random, groups } = adversary;
  const group = random.chance(0.3) ? pickRecent(random, groups) : pickGroup(adversary);
  advance(adversary, group, { ticks: 10, ...drawReads(adversary, group) });
  keep(adversary, group);
}

/** Runs a bare quorum, which may elect a leader or suspend the others. */
export function resumeQuorum(adversary: Adversary, group = pickGroup(adversary)): void {
  const { world, random } = adversary;
  let quorum = group;
  while ((quorum.length - 1) * 2 > group.length) {
    const absent = (random.chance(0.4) ? quorum.find(isActive) : undefined) ?? random.pick(quorum);
    quorum = quorum.filter((process) => process !== absent);
  }
  const reads = drawReads(adversary, quorum);
  if (random.chance(0.2)) run(world, quorum, { ticks: 8, ...reads });
  advance(adversary, quorum, { ticks: 20, ...reads });
  keep(adversary, group);
}

/** A leader appends entries that reach no quorum, and the others may go on without it. */
export function leaveTail(adversary: Adversary): void {
  const { world, random } = adversary;
  const group = pickGroup(adversary);
  const leader = group.find(isActive);
  if (leader === undefined) return;
  write(world, leader, random.pick([2, 10, 20]));
  run(world, [leader], { ticks: 1, reads: "nothing" });
  const { log, commitIndex } = leader.replica;
  if (log.last.index - commitIndex >= 10) world.counts["long uncommitted tails"] += 1;
  keep(adversary, group);
  const others = group.filter((process) => process !== leader);
  if (others.length > 1 && random.chance(0.6))
    advance(adversary, others, { ticks: 16, ...drawReads(adversary, others) });
}

/** Puts boots of one group in the place of another group's. */
export function mix(adversary: Adversary): void {
  const { random, groups } = adversary;
  const base = pickGroup(adversary);
  const guests = pickPreferred(random, groups, (other) => other !== base).filter(() =>
    random.chance(0.4),
  );
  const group = withGuests(base, guests);
  advance(adversary, group, { ticks: 10, ...drawReads(adversary, group) });
  keep(adversary, group);
}

function withGuests(group: Group, guests: Group): Group {
  return [
    ...new Map([...group, ...guests].map((process) => [process.boot.member, process])).values(),
  ];
}

/** A boot hears the leader of another group for a few messages, and then returns to its own. */
export function visit(adversary: Adversary): void {
  const { random, groups } = adversary;
  const home = pickGroup(adversary);
  const leaders = groups
    .flat()
    .filter(
      (process) =>
        process.isAlive && process.replica.leadership !== null && !home.includes(process),
    );
  if (leaders.length === 0) return;
  const leader = pickPreferred(random, leaders, ({ replica }) => asLeader(replica) !== null);
  for (const guest of home)
    if (guest.boot.member !== leader.boot.member && random.chance(0.6))
      meet(adversary, leader, guest);
  keep(adversary, home);
  if (random.chance(0.6)) resumeQuorum(adversary, home);
}

function meet({ world, random }: Adversary, leader: Process, guest: Process): void {
  const { block } = guest;
  let { log } = guest.replica;
  let batchesLeft = random.pick([1, 1, 2, 5, 15]);
  const until = () => {
    if (guest.replica.log !== log) batchesLeft -= 1;
    log = guest.replica.log;
    return batchesLeft <= 0;
  };
  run(world, [leader, guest], {
    ticks: random.pick([1, 2]),
    reads: leader.block ?? "nothing",
    until,
  });
  if (block !== null && random.chance(0.7)) show(world, guest, block);
}

/** Another fork replaces the logs of a group, often by a snapshot. The group then tries to go on in its own. */
export function overwrite(adversary: Adversary): void {
  const { world, random, groups } = adversary;
  const home = pickGroup(adversary);
  const other = pickPreferred(random, groups, (group) => group !== home && group.some(isActive));
  const usesSnapshot = random.chance(0.7);
  let guests = home.filter((process) => !other.includes(process) && random.chance(0.9));
  // No member has a channel to itself, so it takes two leaders to reach all.
  for (let round = 0; round < 2 && guests.length > 0; round += 1) {
    const known = world.blocks.slice(0, (other[0]?.block?.number ?? 0) + 1);
    const block = known.findLast(({ ledger }) =>
      guests.some(({ boot }) => boot.member !== ledger.leader),
    );
    const leader = other.find(({ boot }) => boot.member === block?.ledger.leader);
    if (block === undefined || leader === undefined) break;
    const reached = guests.filter(({ boot }) => boot.member !== leader.boot.member);
    guests = guests.filter((guest) => !reached.includes(guest));
    show(world, leader, block);
    lure(world, leader, other, reached);
    if (!isActive(leader)) break;
    if (usesSnapshot) {
      write(world, leader, 12);
      run(world, other, { ticks: 1, reads: "nothing" });
      takeSnapshot(world, leader);
    }
    replaceLogs(world, leader, reached);
  }
  keep(adversary, home);
  random.pick([repeatColdStart, resumeQuorum])(adversary, home);
}

/** Shows the boots that a cold start named its mandate once more, whatever has happened since. */
export function repeatColdStart(
  adversary: Adversary,
  group = pickRecent(adversary.random, adversary.groups),
): void {
  const { world, random } = adversary;
  const blocks = listColdBlocks(world, random.pick(group));
  if (blocks.length === 0) return;
  const block = random.pick(blocks);
  const named = block.ledger.roster.members.flatMap(
    ({ bootKey }) => world.processes.get(bootKey) ?? [],
  );
  // A look at another mandate makes the leader take a new term.
  if (random.chance(0.7))
    for (const process of named) show(world, process, pickRecent(random, world.blocks));
  const present = named.filter(
    ({ boot }) => boot.member === block.ledger.leader || random.chance(0.85),
  );
  advance(adversary, present, { ticks: 12, reads: block });
  keep(adversary, named);
}

export function compact(adversary: Adversary): void {
  const { world, random } = adversary;
  const group = pickGroup(adversary);
  for (const process of group.filter(() => random.chance(0.7))) {
    const { snapshot, commitIndex } = process.replica;
    takeSnapshot(
      world,
      process,
      random.chance(0.5) ? commitIndex : random.integer(snapshot?.at.index ?? 0, commitIndex),
    );
  }
  keep(adversary, group);
}

export function deliverLate({ world, random }: Adversary): void {
  if (world.delayed.length === 0) return;
  const recent = world.delayed.slice(-random.pick([10, 50, 500]));
  for (let left = random.integer(1, 10); left > 0; left -= 1) {
    deliver(world, random.pick(recent));
    world.counts["late messages"] += 1;
  }
}

/** Delivers the response to a forwarded write, from the leader that a process follows (protocol.md, 5.9). */
export function confirmWrite(adversary: Adversary): void {
  const { world } = adversary;
  for (const process of pickGroup(adversary)) {
    const { following, log } = process.replica;
    const leader = following?.active ? world.processes.get(following.leader.bootKey) : undefined;
    if (leader === undefined) continue;
    const entry = entryAt(leader.replica.log, Math.min(leader.replica.commitIndex, log.last.index));
    if (entry?.body.kind === "command" && entry.term === following?.term)
      give(world, process, { kind: "write-committed", index: entry.index, term: entry.term });
  }
}
