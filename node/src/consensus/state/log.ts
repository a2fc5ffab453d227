/**
 * The log in memory: an immutable value to which entries can be added cheaply.
 *
 * Logs with a common ancestor share one array. An append to a log that ends where the array ends writes in place,
 * because older logs read only up to their own length. Any other append copies the array first. So every log stays
 * unchanged, and an append costs only a push.
 */

import type { Entry } from "./entry.ts";
import { type Hash, noHash, type Term, term } from "./ids.ts";

/** A position in the log. `hash` covers everything up to and including it. */
export type Position = { readonly index: number; readonly term: Term; readonly hash: Hash };

export type Log = {
  /** The position before the first entry kept. Earlier entries are part of a snapshot. */
  readonly before: Position;
  readonly last: Position;
  readonly sharedEntries: Entry[];
};

export const origin: Position = { index: 0, term: term(0), hash: noHash };

export function logAfter(before: Position): Log {
  return { before, last: before, sharedEntries: [] };
}

/** The entries must continue the log: the caller has chained their hashes. */
export function append(log: Log, entries: readonly Entry[]): Log {
  const newest = entries.at(-1);
  if (newest === undefined) return log;
  const length = log.last.index - log.before.index;
  const sharedEntries =
    log.sharedEntries.length === length ? log.sharedEntries : log.sharedEntries.slice(0, length);
  for (const entry of entries) sharedEntries.push(entry);
  return { before: log.before, last: toPosition(newest), sharedEntries };
}

/** Keeps entries up to and including `index`. */
export function truncate(log: Log, index: number): Log {
  if (index >= log.last.index) return log;
  const last = positionAt(log, index);
  return last === null ? logAfter(log.before) : { ...log, last };
}

/** Forgets entries up to and including `index`. */
export function compact(log: Log, index: number): Log {
  const before = positionAt(log, index);
  if (before === null || index <= log.before.index) return log;
  return { before, last: log.last, sharedEntries: [...sliceEntries(log, index, log.last.index)] };
}

export function entryAt(log: Log, index: number): Entry | undefined {
  if (index > log.last.index) return undefined;
  return log.sharedEntries[index - log.before.index - 1];
}

/** @returns null when `index` was compacted away or is past the end of the log */
export function positionAt(log: Log, index: number): Position | null {
  if (index === log.before.index) return log.before;
  if (index === log.last.index) return log.last;
  const entry = entryAt(log, index);
  return entry === undefined ? null : toPosition(entry);
}

/** @returns undefined when `index` was compacted away or is past the end of the log */
export function hashAt(log: Log, index: number): Hash | undefined {
  if (index === log.last.index) return log.last.hash;
  return index === log.before.index ? log.before.hash : entryAt(log, index)?.hash;
}

/** True if the log ends before `index`, or has another hash there. A compacted entry cannot be compared. */
export function conflictsWith(log: Log, index: number, hash: Hash | undefined): boolean {
  return index >= log.before.index && hashAt(log, index) !== hash;
}

/** Entries after `from`, up to and including `to`. */
export function sliceEntries(log: Log, from: number, to: number): Entry[] {
  const end = Math.min(to, log.last.index);
  return log.sharedEntries.slice(from - log.before.index, Math.max(end - log.before.index, 0));
}

/** Entries after `from`, as many as fit in `bytesMax` (one at least). */
export function batchAfter(log: Log, from: number, bytesMax: number): Entry[] {
  const batch: Entry[] = [];
  let bytes = 0;
  for (let index = from + 1; index <= log.last.index; index += 1) {
    const entry = entryAt(log, index);
    if (entry === undefined) break;
    bytes += entry.bytes.length;
    if (batch.length > 0 && bytes > bytesMax) break;
    batch.push(entry);
  }
  return batch;
}

/** Raft's order of logs: the later term wins, then the longer log. */
export function isGreater(a: Position, b: Position): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}

function toPosition(entry: Entry): Position {
  return { index: entry.index, term: entry.term, hash: entry.hash };
}
