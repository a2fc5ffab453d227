/** The moves that start new boots on the disks that the hosts have kept. */
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { listSuspended } from "../../../node/src/consensus/state/membership.ts";
import { isSeated } from "../contract/ledger.ts";
import { permitColdStart } from "../contract/mandates.ts";
import { blankDisk, type Disk, getLastIndex, hashAt } from "../world/disk.ts";
import {
  type Adversary,
  advance,
  drawReads,
  holdsAnchor,
  keep,
  pickGroup,
  pickPreferred,
} from "./adversary.ts";
import { mine } from "./chain.ts";
import { getEntry, holds } from "./history.ts";
import { type Disks, damageDisk, startClones, takeSnapshot } from "./hosts.ts";
import { startProcess } from "./process.ts";
import type { Group, Process, World } from "./world.ts";

/** Cold-starts clones, mostly from disks of one moment. Some members may keep a running boot. */
export function fork(adversary: Adversary): void {
  const { world, random } = adversary;
  const backup = pickBackup(adversary);
  const isMixed = random.chance(0.25);
  const running = random.chance(0.25)
    ? pickGroup(adversary).filter(({ isAlive }) => isAlive && random.chance(0.4))
    : [];
  const members = new Set([
    ...world.head.ledger.roster.members.map(({ id }) => id),
    ...backup.keys(),
  ]);
  const group = [...members].map(
    (member) =>
      running.find(({ boot }) => boot.member === member) ??
      startProcess(
        world,
        member,
        drawDisk(adversary, isMixed ? pickBackup(adversary) : backup, member),
      ),
  );
  const present = drawPresent(adversary, group);
  advance(adversary, present, { ticks: present.length < group.length ? 36 : 14 });
  keep(adversary, group);
}

function pickBackup({ world, random, backups }: Adversary): Disks {
  const { leader } = world.head.ledger;
  return pickPreferred(random, backups, (disks) => {
    const disk = leader === null ? undefined : disks.get(leader);
    return disk !== undefined && holdsAnchor(world, disk);
  });
}

function drawDisk({ random }: Adversary, disks: Disks, member: MemberId): Disk {
  const disk = disks.get(member);
  if (disk === undefined || random.chance(0.03)) return blankDisk();
  if (random.chance(0.9)) return disk;
  const lastIndex = random.integer(disk.snapshot?.at.index ?? 0, getLastIndex(disk));
  return damageDisk(disk, lastIndex, random.chance(0.8));
}

/** Leaves out suspended members, or one that needs a permit or `COLD_START=majority`. */
function drawPresent({ world, random }: Adversary, group: Group): Group {
  const { leader } = world.head.ledger;
  const suspended = group.flatMap(({ replica }) => listSuspended(replica.membership));
  const others = group.filter(
    ({ boot }) => boot.member === leader || !suspended.includes(boot.member),
  );
  if (others.length < group.length && random.chance(0.7)) return others;
  if (group.length < 3 || random.chance(0.85)) return group;
  const absent = random.pick(group.filter(({ boot }) => boot.member !== leader));
  if (world.settings.coldStart === "all")
    mine(world, {
      name: `permit without ${absent.name}`,
      call: permitColdStart([absent.boot.member]),
    });
  return group.filter((process) => process !== absent);
}

/** Lets a clone rejoin in the place of a process, which the hosts keep. */
export function replaceBoot(adversary: Adversary): void {
  const { world, random } = adversary;
  const group = pickGroup(adversary);
  const old = group.find(({ isAlive }) => !isAlive) ?? random.pick(group);
  const { member } = old.boot;
  const disk = random.chance(0.6) ? old.disk : drawDisk(adversary, pickBackup(adversary), member);
  const clone = startProcess(world, member, disk);
  const next = group.map((process) => (process === old ? clone : process));
  advance(adversary, next, { ticks: 14, ...drawReads(adversary, group) });
  keep(adversary, next);
}

/** Cold-starts from a snapshot that is as long as the anchor but lacks it, preferably under the anchor's own beginning. */
export function forkBehindSnapshot(adversary: Adversary): void {
  const { world, random } = adversary;
  const { ledger, anchored } = world.head;
  const candidates = [...world.processes.values()].flatMap(
    (process) => findFalseSnapshot(world, process) ?? [],
  );
  if (candidates.length === 0) return;
  const alike = candidates.filter(({ at }) => at.beginning === anchored.beginning);
  const { process, at } = pickPreferred(
    random,
    alike.length > 0 ? alike : candidates,
    (one) => one.process.boot.member === ledger.leader,
  );
  takeSnapshot(world, process, at.index);
  const disks = new Map(ledger.roster.members.map(({ id }) => [id, blankDisk()]));
  disks.set(
    process.boot.member,
    random.chance(0.7) ? damageDisk(process.disk, at.index, true) : process.disk,
  );
  const group = startClones(world, disks);
  advance(adversary, group, { ticks: process.boot.member === ledger.leader ? 10 : 30 });
  keep(adversary, group);
}

function findFalseSnapshot({ head, history }: World, process: Process) {
  const { disk, replica } = process;
  const index = Math.max(head.anchored.index, disk.snapshot?.at.index ?? 0);
  const hash = hashAt(disk, index);
  if (
    hash === undefined ||
    index > replica.commitIndex ||
    !isSeated(head.ledger, process.boot.member)
  )
    return null;
  const at = getEntry(history, hash);
  return holds(at, head.anchored) ? null : { process, at };
}
