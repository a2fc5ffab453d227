/**
 * One site's host: its processes, its disks, and what the fault model allows hosts to do.
 *
 * A member's *right* disk is that of its last valid boot: it holds everything that the member ever acknowledged. A
 * member is *tainted* while it has no right disk, or while one of its processes runs on another disk (lost, old or
 * copied). Too few members are tainted at a time to stage a cold start (`taint.ts`). Faults that would taint more get
 * the right disk instead.
 */
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { type Hash, type MemberId, noHash } from "../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import { memberAt } from "../names.ts";
import type { Process } from "../process/process.ts";
import { blankDisk, copyDisk, type Disk, hashAt } from "./disk.ts";

export type Host = {
  readonly site: number;
  readonly member: MemberId;
  /** The operator's intention: see operators.ts. `gone`: its machines will never come back. */
  purpose: "absent" | "serving" | "leaving" | "gone";
  /** The operator forgets to end the process after the member has left. */
  staysUp: boolean;
  /** Running processes, oldest first. */
  readonly processes: Process[];
  /** Which of its processes hears what. Null: the newest hears everything, unless `routes` names another. */
  hearers: Hearers | null;
  /** Earlier copies of its disks. */
  readonly copies: Disk[];
  /** Null after it is lost for good. */
  rightDisk: Disk | null;
  /** Index of the entry that named the boot whose disk is right. */
  rightSinceIndex: number;
  /** Disks that a process will soon start from. */
  readonly awaited: Set<Disk>;
  /** All beginnings of logs that the chain has ever shown. */
  readonly begun: ReadonlySet<Hash>;
  bootCount: number;
  writeMs: number;
  clockOffsetMs: number;
  isWalletEmpty: boolean;
};

export type Hearers = {
  /** Hears members that ask for promises, and gets no entries. */
  readonly ofCandidates: Process;
  /** Hears all other members. */
  readonly ofOthers: Process;
};

export function createHost(site: number, writeMs: number, begun: ReadonlySet<Hash>): Host {
  return {
    site,
    member: memberAt(site),
    purpose: "absent",
    staysUp: false,
    processes: [],
    hearers: null,
    copies: [],
    rightDisk: blankDisk(),
    rightSinceIndex: 0,
    awaited: new Set(),
    begun,
    bootCount: 0,
    writeMs,
    clockOffsetMs: 0,
    isWalletEmpty: false,
  };
}

/** True while a process holds the log of a made-up cluster that its host showed it. */
export function hasMadeUpLog({ begun }: Host, disk: Disk, { membership }: Replica): boolean {
  return disk.madeUp && membership.beginning !== noHash && !begun.has(membership.beginning);
}

export function isTainted(host: Host): boolean {
  reviewRightDisk(host);
  const { rightDisk, processes, awaited } = host;
  // A member that is gone sends nothing any more, right or wrong.
  if (host.purpose === "gone") return false;
  return (
    rightDisk === null ||
    processes.some(({ disk }) => disk !== rightDisk) ||
    [...awaited].some((disk) => disk !== rightDisk)
  );
}

/** To be called before a process ends, because the state that it made durable still counts. */
export function reviewRightDisk(host: Host): void {
  for (const { replica, disk } of host.processes) {
    const { status, membership, setup } = replica();
    if (hasMadeUpLog(host, disk, replica())) continue;
    const { member, bootKey } = setup.self;
    const namedAt = membership.namedAt.get(member);
    if (status !== "normal" || namedAt === undefined || namedAt <= host.rightSinceIndex) continue;
    const durable = disk.beforeIndex >= namedAt || hashAt(disk, namedAt) !== undefined;
    if (membership.valid.get(member) !== bootKey || !durable) continue;
    host.rightDisk = disk;
    host.rightSinceIndex = namedAt;
  }
}

/**
 * A cold start counts the acks of the boots that it names before they are normal. So their disks are the right ones from
 * the moment that it is committed, even if they end before they learn of that.
 */
export function noteColdStart(host: Host, { disk }: Process, { index, hash }: Entry): void {
  if (index <= host.rightSinceIndex || hashAt(disk, index) !== hash) return;
  host.rightDisk = disk;
  host.rightSinceIndex = index;
}

/**
 * The disk for the process that replaces the one on `ended`.
 *
 * @param mayTaint whether the fault model allows one more tainted member
 * @returns null if the host keeps another process and must not start one on a wrong disk
 */
export function diskAfter(
  host: Host,
  options: {
    readonly ended: Disk;
    readonly wanted: "kept" | "lost" | "old";
    readonly mayTaint: boolean;
    readonly random: Random;
  },
): Disk | null {
  const { ended, wanted, random } = options;
  const allowed = options.mayTaint || isTainted(host);
  if (!allowed || (wanted === "kept" && ended === host.rightDisk)) return rightDiskFree(host);
  const old = host.copies.length > 0 ? random.pick(host.copies) : null;
  const disk = wanted === "kept" ? ended : wanted === "old" && old ? copyDisk(old) : blankDisk();
  if (ended === host.rightDisk && wanted !== "kept") host.rightDisk = null;
  return disk;
}

function rightDiskFree({ rightDisk, processes, awaited }: Host): Disk | null {
  const used = processes.some(({ disk }) => disk === rightDisk);
  return used || rightDisk === null || awaited.has(rightDisk) ? null : rightDisk;
}

/** The disk for a second process: a present or earlier copy of a running one's disk. */
export function clonedDisk(host: Host, old: boolean, random: Random): Disk {
  const earlier = old && host.copies.length > 0 ? random.pick(host.copies) : null;
  const present = random.pick(host.processes).disk;
  return copyDisk(earlier ?? present);
}

/** The host of the active leader with the highest term, whether or not the contract names it. */
export function findServingHost(hosts: readonly Host[]): Host | undefined {
  let serving: { readonly host: Host; readonly term: number } | undefined;
  for (const host of hosts) {
    for (const { replica } of host.processes) {
      const { leadership } = replica();
      if (leadership?.stage !== "active" || leadership.term <= (serving?.term ?? 0)) continue;
      serving = { host, term: leadership.term };
    }
  }
  return serving?.host;
}
