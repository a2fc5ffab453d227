/**
 * A member's disk: only what was made durable.
 *
 * It keeps entries as bytes and reads them back like the journal, so a restart uses the entry codec.
 */
import type { Omission, Promised, Write } from "../../../node/src/consensus/effect.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { type Entry, readEntry } from "../../../node/src/consensus/state/entry.ts";
import type { Digest, Hash } from "../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../node/src/consensus/state/log.ts";
import type { DamageMark, PersistedState } from "../../../node/src/consensus/state/replica.ts";
import type { Snapshot } from "../../../node/src/consensus/state/snapshot.ts";
import type { ContractKnowledge } from "../../../node/src/runtime/contract/witnesses.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import { Violation } from "../oracle/violation.ts";

export type Disk = {
  promised: Promised | null;
  snapshot: Snapshot | null;
  /** Index before the first entry kept. */
  beforeIndex: number;
  entries: Entry[];
  damage: DamageMark | null;
  omissions: readonly Omission[];
  /** What a process on this disk last read of the contract, and whether its endpoint misled it. */
  storedView: { readonly view: ContractView; readonly isMisleading: boolean } | null;
  /** That view with its block, and the admissions. Null in a run without attestation. */
  knowledge: ContractKnowledge | null;
  /** A process on this disk was shown a made-up cluster of its own: see madeUp.ts. */
  madeUp: boolean;
};

export function blankDisk(): Disk {
  const empty = { promised: null, snapshot: null, beforeIndex: 0, damage: null };
  return { ...empty, entries: [], omissions: [], storedView: null, knowledge: null, madeUp: false };
}

export function copyDisk(disk: Disk): Disk {
  return { ...disk, entries: [...disk.entries] };
}

export function applyWrite(disk: Disk, write: Write): void {
  switch (write.kind) {
    case "promise":
      checkPromise(disk, write.promised);
      disk.promised = write.promised;
      return;
    case "entries":
      applyEntries(disk, write.after, write.entries);
      return;
    case "snapshot":
      disk.snapshot = write.snapshot;
      disk.entries.splice(0, Math.max(write.keepAfter - disk.beforeIndex, 0));
      disk.beforeIndex = Math.max(disk.beforeIndex, write.keepAfter);
      return;
    case "install":
      disk.snapshot = write.snapshot;
      disk.entries = [];
      disk.beforeIndex = write.snapshot.at.index;
      return;
    case "omissions":
      disk.omissions = write.omissions;
      return;
    case "clear-damage":
      disk.damage = null;
      return;
    default:
      write satisfies never;
  }
}

function applyEntries(disk: Disk, after: number, entries: readonly Entry[]): void {
  const kept = after - disk.beforeIndex;
  if (kept < 0 || kept > disk.entries.length) {
    throw new Violation(
      "the log has no holes",
      `entries after ${after} were written to a log of ${getLastIndex(disk)}`,
    );
  }
  disk.entries.length = kept;
  disk.entries.push(...entries);
}

/**
 * On one disk, the promised term never falls, and no term is promised twice. But a boot may give up an earlier boot's
 * promise while the log holds nothing of that term.
 */
function checkPromise(disk: Disk, next: Promised): void {
  const { promised } = disk;
  if (promised === null || next.term > promised.term) return;
  if (next.term === promised.term && next.leaderBootKey === promised.leaderBootKey) return;
  throw new Violation(
    "a promise's term never falls",
    `${next.term} to ${next.leaderBootKey} after ${promised.term} to ${promised.leaderBootKey}`,
  );
}

/** Simulates a crash during `writes`: some of the first survive, the last of these perhaps only in part. */
export function tear(disk: Disk, writes: readonly Write[], random: Random): void {
  const survivors = random.integer(0, writes.length);
  for (const write of writes.slice(0, survivors)) applyWrite(disk, write);
  const torn = writes[survivors];
  if (torn?.kind !== "entries" || torn.entries.length === 0) return;
  const part = torn.entries.slice(0, random.integer(0, torn.entries.length));
  if (part.length > 0) applyWrite(disk, { ...torn, entries: part });
}

export function getLastIndex({ beforeIndex, entries }: Disk): number {
  return beforeIndex + entries.length;
}

/** The hash of the entry at `index`; undefined if the disk does not hold it. */
export function hashAt({ beforeIndex, entries, snapshot }: Disk, index: number): Hash | undefined {
  if (index === snapshot?.at.index) return snapshot.at.hash;
  return entries[index - beforeIndex - 1]?.hash;
}

/** Reads the disk like the journal after a restart. */
export function readDisk(disk: Disk, digest: Digest): PersistedState {
  const { promised, snapshot, beforeIndex, damage, omissions } = disk;
  let { hash } = snapshot?.at ?? origin;
  const entries: Entry[] = [];
  for (const stored of disk.entries.slice((snapshot?.at.index ?? 0) - beforeIndex)) {
    const entry = readEntry(stored.bytes, hash, digest);
    if (entry === null || entry.hash !== stored.hash) {
      throw new Violation(
        "what was written can be read",
        `entry ${stored.index} of term ${stored.term} does not read back as itself`,
      );
    }
    hash = entry.hash;
    entries.push(entry);
  }
  return { promised, snapshot, entries, omissions, ...(damage === null ? {} : { damage }) };
}
