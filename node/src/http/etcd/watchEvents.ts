/** Builds a watch's next events from the store's changes. */

import { toKeyValue, withoutPrefix } from "../../stateMachine/etcd/keyValues.ts";
import type { Event, KeyValue, WatchCreateRequest } from "../../stateMachine/etcd/schema.ts";
import { type Bytes, type Interval, isWithin, noBytes } from "../../store/bytes.ts";
import { changesAfter, isKept, type Keyspace, resolveVersion } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { measureEvent } from "./fragments.ts";

/** Maximum number of events in one response; the rest follows in the next. A revision is never split. */
const eventsMax = 1_000;
const eventBytesMax = 1_048_576;
/** Maximum number of changes that one watch reads before the next watch has its turn. */
const changesMax = 10_000;
/** Changes read per step, which takes about 0.2 ms. */
export const changesPerStep = 500;

/** The events that a watch wants, and the revision up to which it has received them. */
export type Cursor = {
  readonly options: WatchCreateRequest;
  readonly intervals: readonly Interval[];
  /** Every change up to this revision was sent, or is not for this watch. */
  readonly readRevision: number;
  /** The events' keys are built without it. */
  readonly hiddenPrefix?: Bytes;
  /** Events up to this revision have no previous value, because its owner has erased it. */
  readonly erasedRevision?: number;
};

/** The changes up to `revision`, which may be compacted while they are read. */
export type History = {
  readonly data: Keyspace;
  readonly revision: number;
  /** The watch's own changes after `readRevision`, if they are known. Otherwise all changes are read. */
  readonly pendingChanges?: readonly Version[] | null;
  /** Maximum number of events to build. Further events are only counted. By default, all events are built. */
  readonly builtMax?: number;
};

/** The next events of a watch. */
export type EventBatch = {
  readonly events: readonly Event[];
  /**
   * The number of matching events. It exceeds the length of `events` if there are more than `builtMax`, in which case
   * the batch must not be sent.
   */
  readonly count: number;
  /** The size of the events' keys and values. */
  readonly bytes: number;
  /** The revision up to which the events are complete. */
  readonly upTo: number;
  /** The number of changes that were read. */
  readonly scanned: number;
};

/** @returns null if changes after `readRevision` were compacted meanwhile */
export function* collectEvents(
  { options, intervals, readRevision, hiddenPrefix = noBytes, erasedRevision = 0 }: Cursor,
  { data, revision, pendingChanges, builtMax = Number.POSITIVE_INFINITY }: History,
): Steps<EventBatch | null> {
  if (!isKept(data, readRevision)) return null;
  const events: Event[] = [];
  let count = 0;
  let scanned = 0;
  let bytes = 0;
  let upTo = readRevision;
  for (const version of pendingChanges ?? changesAfter(data, readRevision)) {
    if (version.modRevision > revision) break;
    scanned += 1;
    const isFull = count >= eventsMax || bytes > eventBytesMax || scanned > changesMax;
    if (isFull && version.modRevision > upTo) return { events, count, bytes, upTo, scanned };
    if (scanned % changesPerStep === 0) {
      yield;
      if (!isKept(data, readRevision)) return null;
    }
    upTo = version.modRevision;
    const filter = version.version === 0 ? "NODELETE" : "NOPUT";
    if (!isInIntervals(version.key, intervals) || options.filters.includes(filter)) continue;
    count += 1;
    if (count > builtMax) continue;
    const previous =
      options.prev_kv && upTo > erasedRevision ? resolveVersion(version, upTo - 1) : null;
    const newEvent = toEvent(version, previous, hiddenPrefix);
    bytes += measureEvent(newEvent);
    events.push(newEvent);
  }
  return { events, count, bytes, upTo: Math.max(upTo, revision), scanned };
}

/** The events of puts whose previous versions are compacted. */
export function toPutEvents(
  puts: readonly Version[],
  upTo: number,
  hiddenPrefix: Bytes,
): EventBatch {
  const events = puts.map((version) => toEvent(version, null, hiddenPrefix));
  const bytes = events.reduce((sum, event) => sum + measureEvent(event), 0);
  return { events, count: events.length, bytes, upTo, scanned: events.length };
}

function toEvent(version: Version, previous: Version | null, hiddenPrefix: Bytes): Event {
  return {
    type: version.version === 0 ? "DELETE" : "PUT",
    kv: toEventKey(version, hiddenPrefix),
    prev_kv: previous === null ? null : toEventKey(previous, hiddenPrefix),
  };
}

function toEventKey(version: Version, hiddenPrefix: Bytes): KeyValue {
  const kv = toKeyValue(version);
  return hiddenPrefix === "" ? kv : withoutPrefix(kv, hiddenPrefix);
}

/** Whether one large revision has made the events too many to encode at once. */
export function isLong({ events, bytes }: EventBatch): boolean {
  return events.length > eventsMax || bytes > 2 * eventBytesMax;
}

function isInIntervals(key: Bytes, intervals: readonly Interval[]): boolean {
  for (const interval of intervals) if (isWithin(key, interval)) return true;
  return false;
}
