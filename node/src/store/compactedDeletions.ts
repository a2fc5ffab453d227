/**
 * Remembers where and when apps have deleted private keys, after compaction has dropped these deletions. A put leaves its
 * revision in the key, but a deletion leaves nothing. So without this record, nobody could show that an old watch has missed
 * nothing (stateMachine/private/resumeWatch.ts).
 *
 * Each app has a limited number of ranges of names, each with the revision of its newest deletion. A range begins as one name.
 * When there are too many, the neighbours with the longest common prefix are merged, so a year of deletions under `jobs/`
 * stays under `jobs/`. The record may report a deletion that did not happen, but it never omits one.
 *
 * Each member derives its own record, and saves it in its snapshots. It is not part of the state hash, and no command reads it.
 */
import { type Bytes, type Interval, toBytes } from "./bytes.ts";
import { parseKeyOwner, privatePrefix } from "./privateKeys.ts";
import type { Version } from "./version.ts";

/** The names from `first` to `last`, both included. They lack the app's prefix, and are cut to `nameBytesMax`. */
type DeletedRange = {
  readonly first: string;
  readonly last: string;
  /** The revision of the newest deletion in the range. */
  readonly revision: number;
  /** An erasure up to this revision erases the deletion from which `first` or `last` has its name. */
  readonly namedAt: number;
};

type AppDeletions = {
  /** Any key of the app may have been deleted up to this revision. */
  unknownUpTo: number;
  /** In order, and without overlaps. */
  ranges: DeletedRange[];
};

export type CompactedDeletions = {
  /** Any key may have been deleted up to this revision, because it was compacted without a record. */
  readonly unknownUpTo: number;
  /** By owner: `apps/APP_ID`. */
  readonly apps: Record<string, AppDeletions>;
};

const rangesMax = 256;
const nameBytesMax = 128;
const appsPrefix = `${privatePrefix}apps/`;

/** @param compacted the store's compacted revision, whose own changes are still kept */
export function startDeletionRecord(compacted: number): CompactedDeletions {
  return { unknownUpTo: Math.max(0, compacted - 1), apps: {} };
}

export function copyDeletionRecord({ unknownUpTo, apps }: CompactedDeletions): CompactedDeletions {
  const copies = Object.entries(apps).map(([owner, app]): [string, AppDeletions] => [
    owner,
    { ...app, ranges: [...app.ranges] },
  ]);
  return { unknownUpTo, apps: Object.fromEntries(copies) };
}

export function isAppKey(key: Bytes): boolean {
  return key.startsWith(appsPrefix);
}

/** Call this in the order of the revisions. */
export function recordDeletion(record: CompactedDeletions, { key, modRevision }: Version): void {
  if (!isAppKey(key)) return;
  const owner = parseKeyOwner(key);
  const app = openApp(record, owner);
  const name = shortenName(key.slice(toPrefix(owner).length));
  const position = findPosition(app.ranges, name);
  const found = app.ranges[position];
  const single = { first: name, last: name, revision: modRevision, namedAt: modRevision };
  if (found === undefined || found.first > name) app.ranges.splice(position, 0, single);
  else if (found.first === found.last) app.ranges[position] = single;
  else app.ranges[position] = { ...found, revision: modRevision };
  if (app.ranges.length > rangesMax) app.ranges = mergeClosest(app.ranges);
}

/** Like `recordDeletion`, but without the key's name. */
export function recordErasedDeletion(record: CompactedDeletions, deletion: Version): void {
  if (!isAppKey(deletion.key)) return;
  const app = openApp(record, parseKeyOwner(deletion.key));
  app.unknownUpTo = Math.max(app.unknownUpTo, deletion.modRevision);
}

/** Forgets the names of the keys that this owner has deleted up to `revision`. */
export function eraseNames(record: CompactedDeletions, owner: string, revision: number): void {
  const app = record.apps[owner];
  if (app === undefined) return;
  const erased = app.ranges.filter(({ namedAt }) => namedAt <= revision);
  app.unknownUpTo = Math.max(app.unknownUpTo, ...erased.map((range) => range.revision));
  app.ranges = app.ranges.filter(({ namedAt }) => namedAt > revision);
}

/** Whether a deletion after `revision` may have been dropped from the interval, which must lie within one app's keys. */
export function mayHaveDeletion(
  record: CompactedDeletions,
  { from, to }: Interval,
  revision: number,
): boolean {
  const owner = parseKeyOwner(from);
  const { unknownUpTo = 0, ranges = [] } = record.apps[owner] ?? {};
  if (revision < Math.max(record.unknownUpTo, unknownUpTo)) return true;
  const prefix = toPrefix(owner);
  return ranges
    .slice(findPosition(ranges, shortenName(from.slice(prefix.length))))
    .some((range) => range.revision > revision && (to === null || prefix + range.first < to));
}

function toPrefix(owner: string): Bytes {
  return toBytes(`${privatePrefix}${owner}/`);
}

function openApp({ apps }: CompactedDeletions, owner: string): AppDeletions {
  apps[owner] ??= { unknownUpTo: 0, ranges: [] };
  return apps[owner];
}

/** The characters are copied, because a slice would keep the whole key in memory. */
function shortenName(name: string): string {
  return name.length > nameBytesMax ? name.slice(0, nameBytesMax).split("").join("") : name;
}

/** The position of the first range that does not end before `name`. */
function findPosition(ranges: readonly DeletedRange[], name: string): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[middle]?.last ?? name) < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Closes a quarter of the gaps at once, so that few deletions cause a merge. */
function mergeClosest(ranges: readonly DeletedRange[]): DeletedRange[] {
  const gaps = ranges.slice(1).map((next, position) => ({
    next,
    commonBytes: countCommonBytes(ranges[position]?.last ?? "", next.first),
  }));
  gaps.sort((a, b) => b.commonBytes - a.commonBytes);
  const joining = new Set(gaps.slice(0, rangesMax / 4).map(({ next }) => next));
  const merged: DeletedRange[] = [];
  for (const range of ranges) {
    const previous = joining.has(range) ? merged.pop() : undefined;
    merged.push(previous === undefined ? range : join(previous, range));
  }
  return merged;
}

function join(left: DeletedRange, right: DeletedRange): DeletedRange {
  return {
    first: left.first,
    last: right.last,
    revision: Math.max(left.revision, right.revision),
    namedAt: Math.min(left.namedAt, right.namedAt),
  };
}

function countCommonBytes(a: string, b: string): number {
  let count = 0;
  while (count < a.length && a.charCodeAt(count) === b.charCodeAt(count)) count += 1;
  return count;
}
