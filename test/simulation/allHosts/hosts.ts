/** What the hosts can do with processes. Random moves and written schedules both consist of these. */
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { register, reregister } from "../contract/roster.ts";
import { fastDigest } from "../digest.ts";
import { memberAt } from "../names.ts";
import { blankDisk, copyDisk, type Disk } from "../world/disk.ts";
import { isAboutAnotherLeader } from "../world/votes.ts";
import { mine } from "./chain.ts";
import { give, show, startProcess, tickMs } from "./process.ts";
import type { Block, Envelope, Group, Process, World } from "./world.ts";

export type RunOptions = {
  readonly ticks: number;
  /** What the processes read. By default it is always the newest block. */
  readonly reads?: Block | "nothing";
  readonly withholds?: boolean;
  /** Checked after each input. Once it is true, the processes are paused and their messages delayed. */
  readonly until?: () => boolean;
  readonly delays?: (envelope: Envelope) => boolean;
};

/** Processes of different forks may answer one another without end. */
const messagesPerTickMax = 1_500;
/** The terms after a recovery are out of reach. */
const termsRaisedMax = 20;

/** Connects the processes with one another only, and lets them run. @returns whether `until` came true */
export function run(world: World, group: Group, options: RunOptions): boolean {
  const { ticks, reads, withholds = false } = options;
  world.trace.note(() => `hosts: run ${group.map(({ name }) => name).join(" ")}`);
  let isDone = false;
  for (let tick = 0; tick < ticks && !isDone; tick += 1) {
    world.nowMs += tickMs;
    if (reads !== "nothing") for (const process of group) show(world, process, reads ?? world.head);
    if (tick === 0) connect(world, group);
    for (const process of group) {
      const monotonicMs = process.replica.nowMs + tickMs;
      give(world, process, { kind: "tick", monotonicMs, wallMs: world.nowMs });
    }
    isDone = exchange(world, group, options);
    for (const transaction of world.requested.splice(0))
      if (withholds || !mine(world, transaction)) world.withheld.push(transaction);
    isDone ||= options.until?.() === true;
  }
  return isDone;
}

function connect(world: World, group: Group): void {
  for (const process of group) {
    for (const peer of process.channels.values())
      if (!group.includes(peer)) closeChannel(world, process, peer);
    for (const peer of group) if (peer !== process) openChannel(world, process, peer);
  }
}

export function openChannel(world: World, process: Process, peer: Process): void {
  const present = process.channels.get(peer.boot.member);
  if (present === peer) return;
  if (present !== undefined) closeChannel(world, process, present);
  process.channels.set(peer.boot.member, peer);
  give(world, process, { kind: "connected", boot: peer.boot });
}

export function closeChannel(world: World, process: Process, { boot }: Process): void {
  process.channels.delete(boot.member);
  give(world, process, { kind: "disconnected", boot });
}

function exchange(world: World, group: Group, { until, delays }: RunOptions): boolean {
  let isDone = until?.() === true;
  let delivered = 0;
  // The list grows meanwhile.
  for (const envelope of world.inFlight) {
    if (isDispensable(world, envelope)) continue;
    const { from, to, message } = envelope;
    const isOpen =
      !isDone && delivered < messagesPerTickMax && group.includes(from) && group.includes(to);
    if (isOpen && delays?.(envelope) !== true) {
      deliver(world, envelope);
      delivered += 1;
      isDone = until?.() === true;
    } else if (message.kind !== "report") world.delayed.push(envelope);
  }
  world.inFlight = [];
  return isDone;
}

/** Gossip would take half of a run's time. So the hosts drop most signatures, and reports that repeat a recent one. */
function isDispensable({ nowMs }: World, { from, to, message }: Envelope): boolean {
  if (message.kind === "checkpoint-signature") return nowMs % (tickMs * 4) !== 0 || !isActive(to);
  if (message.kind !== "report" || nowMs % (tickMs * 3) === 0) return false;
  const known = to.replica.peers.get(from.boot.bootKey)?.report;
  return known?.mandate === message.mandate && known.status === message.status;
}

export function deliver(world: World, { from, to, message }: Envelope): void {
  if (
    message.kind === "no-confidence" &&
    isAboutAnotherLeader(to.replica, from.boot.member, message)
  )
    return;
  const { log, membership, status } = to.replica;
  give(world, to, { kind: "received", from: from.boot, message });
  if (message.kind !== "append" || message.entries.length === 0) return;
  if (status === "normal" && log.last.index > 0 && message.beginning !== membership.beginning)
    world.counts["appends across forks"] += 1;
  if (to.replica.log !== log && to.replica.log.last.index < message.commitIndex)
    world.counts["partial batches"] += 1;
}

/**
 * Makes boots of another fork promise a new term to the leader, which its own group then begins. They see the leader's block only
 * for that promise, because a boot halts if it gets entries while its view lacks its own beginning.
 */
export function lure(world: World, leader: Process, group: Group, guests: Group): void {
  const reads = leader.block ?? world.head;
  const highestTerm = Math.max(...guests.map(({ replica }) => replica.promised?.term ?? 0));
  raiseTerm(world, leader, highestTerm);
  for (const guest of guests) {
    // A view that names the guest leader would make it take a higher term, and a later one may show an anchor.
    const { beginning } = guest.replica.membership;
    const block = world.blocks.find(
      ({ ledger }) => ledger.leader !== guest.boot.member && ledger.beginnings.includes(beginning),
    );
    const delays = ({ message }: Envelope) => message.kind !== "prepare";
    run(world, [leader, guest], { ticks: 1, reads, delays });
    show(world, guest, block ?? world.head);
  }
  run(world, group, { ticks: 2, reads });
}

/** Gives boots of another fork the leader's log. They do not rejoin, which would replace the leader's own followers. */
export function replaceLogs(world: World, leader: Process, guests: Group): void {
  const delays = ({ message }: Envelope) => message.kind === "rejoin-request";
  run(world, [leader, ...guests], { ticks: 1, reads: "nothing", delays });
}

/** A leader takes a new term whenever it returns to its mandate from a later one. */
export function raiseTerm(world: World, leader: Process, above: number): void {
  const block = leader.block ?? world.head;
  const count = Math.min(above - (leader.replica.promised?.term ?? 0), termsRaisedMax);
  for (let left = Math.max(count, 0); left >= 0; left -= 1) {
    show(world, leader, world.head);
    show(world, leader, block);
  }
}

/** Registers the founding members, at the sites from `firstSite` on. */
export function found(world: World, firstSite = 0): Group {
  const length = world.head.ledger.genesisSize;
  return Array.from({ length }, (_, nth) => enrol(world, memberAt(firstSite + nth)));
}

export function enrol(world: World, id: MemberId, disk = blankDisk()): Process {
  const process = startProcess(world, id, disk);
  const isPending = world.head.ledger.pending.some((member) => member.id === id);
  const call = (isPending ? reregister : register)(
    { id, bootKey: process.boot.bootKey },
    fastDigest,
  );
  if (mine(world, { name: `registration of ${process.name}`, call }))
    give(world, process, { kind: "registered" });
  return process;
}

export type Disks = ReadonlyMap<MemberId, Disk>;

export function copyDisks(group: Group): Disks {
  return new Map(group.map(({ boot, disk }) => [boot.member, copyDisk(disk)]));
}

export function startClones(world: World, disks: Disks): Group {
  return [...disks].map(([member, disk]) => startProcess(world, member, disk));
}

/** A copy that has lost its entries after `lastIndex`, and is marked for that. */
export function damageDisk(disk: Disk, lastIndex: number, isAccepted: boolean): Disk {
  const entries = disk.entries.slice(0, lastIndex - disk.beforeIndex);
  return { ...disk, entries, damage: { id: `lost after ${lastIndex}`, isAccepted } };
}

export function isActive({ isAlive, replica }: Process): boolean {
  return isAlive && replica.leadership?.stage === "active";
}

/** Proposes commands that no other fork has. */
export function write(world: World, leader: Process, count: number): void {
  const payload = new Uint8Array(Uint32Array.of(world.stepCount).buffer);
  const commands = Array.from({ length: count }, (_, ticket) => ({ ticket, payload }));
  give(world, leader, { kind: "propose", wallMs: world.nowMs, commands });
}

export function takeSnapshot(
  world: World,
  process: Process,
  index = process.replica.commitIndex,
): void {
  const { snapshot, commitIndex } = process.replica;
  give(world, process, { kind: "state-captured", index, state: new Uint8Array(1) });
  if (process.replica.snapshot !== snapshot && index < commitIndex)
    world.counts["snapshots below the commit index"] += 1;
}
