/** What the colluding hosts keep, and the random choices that their moves share. */
import { noHash } from "../../../node/src/consensus/state/ids.ts";
import { asCandidate } from "../../../node/src/consensus/state/replica.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import { type Disk, getLastIndex, hashAt } from "../world/disk.ts";
import { getEntry, holds, type TrueEntry } from "./history.ts";
import { copyDisks, type Disks, isActive, type RunOptions, run, write } from "./hosts.ts";
import type { Block, Group, Process, World } from "./world.ts";

export type Adversary = {
  readonly world: World;
  readonly random: Random;
  /** The one that ran last is at the end. */
  groups: Group[];
  readonly backups: Disks[];
  /** How often a group is paused in the middle of what it does. */
  readonly interruptions: number;
};

/** Prefers the end of the list, so that moves build on one another. */
export function pickRecent<T>(random: Random, list: readonly T[]): T {
  return random.pick(list.slice(-random.pick([1, 2, 4, 8, list.length])));
}

/** Mostly picks among the preferred items, if there are any. */
export function pickPreferred<T>(
  random: Random,
  list: readonly T[],
  isPreferred: (item: T) => boolean,
): T {
  const preferred = random.chance(0.8) ? list.filter(isPreferred) : [];
  return pickRecent(random, preferred.length > 0 ? preferred : list);
}

function findLastEntry({ history }: World, disk: Disk): TrueEntry {
  return getEntry(history, hashAt(disk, getLastIndex(disk)) ?? noHash);
}

export function holdsAnchor(world: World, disk: Disk): boolean {
  return holds(findLastEntry(world, disk), world.head.anchored);
}

/** Prefers groups that can still do something, because most forks soon cannot. */
export function pickGroup({ world, random, groups }: Adversary): Group {
  const needsAnchor = random.chance(0.6);
  const counts = ({ isAlive, replica, disk }: Process) =>
    isAlive && replica.status === "normal" && (!needsAnchor || holdsAnchor(world, disk));
  return pickPreferred(random, groups, (group) => group.filter(counts).length * 2 > group.length);
}

export function keep(adversary: Adversary, group: Group): void {
  adversary.groups = [...adversary.groups.filter((other) => other !== group), group];
  adversary.backups.push(copyDisks(group));
}

/** The blocks in whose mandate a cold start names this boot. */
export function listColdBlocks({ blocks }: World, { boot }: Process): readonly Block[] {
  return blocks.filter(
    ({ ledger }) =>
      ledger.coldMandate === ledger.mandate &&
      ledger.roster.members.some(({ bootKey }) => bootKey === boot.bootKey),
  );
}

export function drawReads({ world, random }: Adversary, group: Group): Pick<RunOptions, "reads"> {
  if (random.chance(0.55)) return {};
  if (random.chance(0.25)) return { reads: pickRecent(random, world.blocks) };
  return { reads: random.chance(0.3) ? "nothing" : (random.pick(group).block ?? world.head) };
}

/** Runs the group with a few writes, until it has signed a new checkpoint or the hosts interrupt it. */
export function advance(adversary: Adversary, group: Group, options: RunOptions): void {
  const { world, random, interruptions } = adversary;
  for (const leader of group.filter(isActive)) write(world, leader, random.pick([1, 1, 2, 6]));
  const loss = random.pick([0, 0, 0, 0, 0.15]);
  const shared = {
    withholds: random.chance(0.1),
    delays: () => loss > 0 && random.chance(loss),
    ...options,
  };
  if (random.chance(interruptions)) {
    run(world, group, { ...shared, until: drawInterruption(adversary, group) });
    return;
  }
  const { size } = world.signed;
  for (let tick = 0; tick < options.ticks && world.signed.size === size; tick += 2) {
    run(world, group, { ...shared, ticks: 2 });
    if (tick >= 4 && group.some(({ replica }) => asCandidate(replica)?.rollback != null)) return;
  }
}

/** Stops a few messages after a block, a promise, an append or a commit. */
function drawInterruption({ world, random }: Adversary, group: Group): () => boolean {
  const sum = (of: (process: Process) => number) => () =>
    group.reduce((total, process) => total + of(process), 0);
  const measure = random.pick([
    () => world.head.number,
    sum(({ replica }) => replica.promised?.term ?? 0),
    sum(({ replica }) => replica.log.last.term),
    sum(({ replica }) => replica.log.last.index),
    sum(({ replica }) => replica.commitIndex),
  ]);
  const initial = measure();
  let left = random.chance(0.4) ? 0 : random.integer(1, group.length * 3);
  return () => {
    if (measure() !== initial) left -= 1;
    return left < 0;
  };
}
