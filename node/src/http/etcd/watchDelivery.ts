/**
 * Delivers events to the watches of a stream that have pending changes. It works in passes, each of which sends one
 * response per watch.
 */

import type { StoreAccess } from "../../runtime/api/storeAccess.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { errors } from "../../stateMachine/etcd/errors.ts";
import { isUnread, readValues } from "../../stateMachine/etcd/keyValues.ts";
import type { Lookup } from "../../stateMachine/etcd/rights.ts";
import type { Event, WatchResponse } from "../../stateMachine/etcd/schema.ts";
import { resumeWatch } from "../../stateMachine/private/resumeWatch.ts";
import { noBytes } from "../../store/bytes.ts";
import { type Erasure, findErasure } from "../../store/erasures.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { type Moment, runUnlessCompacted, type Store } from "../../store/store.ts";
import { createResponseHeader } from "./context.ts";
import { splitIntoFragments } from "./fragments.ts";
import {
  changesPerStep,
  collectEvents,
  type EventBatch,
  isLong,
  toPutEvents,
} from "./watchEvents.ts";
import { reportProgress } from "./watchProgress.ts";
import { shareLookup } from "./watchRights.ts";
import {
  cancel,
  enforceRights,
  failStream,
  isEnded,
  readForStream,
  type Watch,
  type WatchStream,
} from "./watchStream.ts";

/**
 * The memory for an event before it is encoded. Its key and value are not counted, because they are shared with the
 * store, or are in a file.
 */
const heldEventBytes = 256;
/**
 * One revision may change a million keys. With more events than this, a watch reserves memory before it builds them.
 */
const unreservedEventsMax = 2_000;
/** Encoding this many bytes takes as long as reading a change. */
const bytesPerChange = 200;
/** Sending a response takes as long as reading this many changes. */
const changesPerResponse = 10;

/** The streams of each member whose passes are about to begin. */
const dueStreams = new Map<StoreAccess, WatchStream[]>();

export function markPending(stream: WatchStream, watch: Watch): void {
  if (stream.watches.get(watch.id) !== watch) return;
  stream.pendingWatches.add(watch);
  if (stream.isLagging) stream.feed.leave(watch);
  schedulePass(stream);
}

export function schedulePass(stream: WatchStream): void {
  stream.needsPass = true;
  if (stream.isPassActive || stream.isLagging) return;
  stream.isPassActive = true;
  const { store } = stream.call.service;
  const streams = dueStreams.get(store) ?? [];
  if (streams.push(stream) > 1) return;
  dueStreams.set(store, streams);
  // The passes begin in this turn of the event loop, once the caller has marked all its watches.
  void Promise.resolve().then(() => {
    dueStreams.delete(store);
    runPasses(store, streams);
  });
}

function runPassLater(stream: WatchStream): void {
  void clientWork.runLater(() => runPasses(stream.call.service.store, [stream]));
}

/** The streams share one read of the store. Those for which this turn has no time left read it again later. */
function runPasses(access: StoreAccess, streams: readonly WatchStream[]): void {
  access
    .read(
      "local",
      (store, revisions, lookup) => {
        const shared = streams.length > 1 ? shareLookup(lookup) : lookup;
        for (const stream of streams) {
          if (clientWork.hasTime()) void runPass(stream, pass(stream, store, revisions, shared));
          else runPassLater(stream);
        }
      },
      { awaits: "auth" },
    )
    .catch((error: unknown) => {
      for (const stream of streams) failStream(stream, error);
    });
}

async function runPass(stream: WatchStream, steps: Steps<void>): Promise<void> {
  stream.needsPass = false;
  try {
    const remaining = clientWork.runSteps(steps);
    if (remaining !== undefined) await remaining;
  } catch (error) {
    failStream(stream, error);
  }
  if (stream.isProgressRequested)
    await readForStream(stream, (_store, revisions) => reportProgress(stream, revisions));
  // A lagging client's watches leave the feed. Otherwise their collected changes would stay in memory after a
  // compaction, for as long as the client lags.
  if (stream.isLagging) for (const watch of stream.pendingWatches) stream.feed.leave(watch);
  const needsPass = stream.needsPass || stream.pendingWatches.size > 0;
  if (needsPass && !stream.isLagging && !isEnded(stream)) runPassLater(stream);
  else stream.isPassActive = false;
}

/**
 * Take the first step within the read that gave `lookup`. Between two steps the client may create and cancel watches, and
 * more may be committed.
 */
function* pass(stream: WatchStream, store: Store, revisions: Moment, lookup: Lookup): Steps<void> {
  if (isEnded(stream)) return;
  enforceRights(stream, revisions, lookup);
  const { pendingWatches, feed } = stream;
  let work = 0;
  for (const watch of [...pendingWatches]) {
    if (stream.isLagging || isEnded(stream)) return;
    if (!pendingWatches.has(watch)) continue;
    work += yield* deliver(stream, watch, store, revisions);
    if (pendingWatches.delete(watch) && !feed.isIdle(watch)) pendingWatches.add(watch);
    if (work < changesPerStep) continue;
    work = 0;
    yield;
  }
}

/** Sends a watch its next events up to `revisions`. @returns the work done, counted in changes */
function* deliver(
  stream: WatchStream,
  watch: Watch,
  store: Store,
  revisions: Moment,
): Steps<number> {
  const { feed } = stream;
  const { data } = store;
  const { options, intervals, pendingChanges } = watch;
  const readRevision = feed.getReadRevision(watch);
  const revision =
    pendingChanges === null ? revisions.data : Math.min(revisions.data, feed.revision);
  if (readRevision >= revision) {
    feed.advance(watch, readRevision);
    return 1;
  }
  const erasure = findErasure(store, revisions, intervals[0]?.from ?? noBytes);
  const compacted = findFirstRevision(watch, revisions, erasure);
  if (readRevision + 1 < compacted) {
    if (!(yield* skipCompacted(stream, watch, store, revisions)))
      cancel(stream, watch, revisions, errors.compacted[0], compacted);
    return changesPerStep;
  }
  const { responses, hiddenPrefix } = stream;
  const cursor = {
    options,
    intervals,
    readRevision,
    hiddenPrefix,
    erasedRevision: erasure.revision,
  };
  const builtMax = responses.reserve === undefined ? Number.POSITIVE_INFINITY : unreservedEventsMax;
  let batch = yield* collectEvents(cursor, { data, revision, pendingChanges, builtMax });
  if (batch === null) return 1;
  const reservation =
    batch.count > builtMax ? responses.reserve?.(batch.count * heldEventBytes) : undefined;
  try {
    if (reservation !== undefined) {
      batch = null;
      if (reservation.ready !== null) yield* waitFor(reservation.ready);
      batch = isEnded(stream)
        ? null
        : yield* collectEvents(cursor, { data, revision, pendingChanges });
      if (batch === null) return 1;
    }
    const isReadWhileSent = isLong(batch) && responses.sendLong !== undefined;
    if (!isReadWhileSent && batch.events.some(hasUnreadValue)) {
      const values = readValues(batch.events.flatMap(({ kv, prev_kv }) => [kv, prev_kv]));
      const position = { store: { data }, at: { data: readRevision } };
      if ((yield* runUnlessCompacted(values, position)) === null) return 1;
    }
    if (revisions.system < data.purged.system) return 1;
    sendEvents(stream, watch, batch, revisions);
    feed.advance(watch, batch.upTo);
    return changesPerResponse + batch.scanned + batch.bytes / bytesPerChange;
  } finally {
    reservation?.release();
  }
}

/** Moves a watch past compacted revisions in which it has missed nothing. @returns false if it must be cancelled */
function* skipCompacted(
  stream: WatchStream,
  watch: Watch,
  store: Store,
  revisions: Moment,
): Steps<boolean> {
  const { feed, watches, hiddenPrefix } = stream;
  // A watch of private keys has one interval.
  const [interval] = watch.intervals;
  if (interval === undefined) return false;
  feed.leave(watch);
  const resumption = yield* resumeWatch(store, revisions, {
    interval,
    start: watch.readRevision + 1,
    wantsPuts: !watch.options.filters.includes("NOPUT"),
  });
  if (watches.get(watch.id) !== watch || isEnded(stream)) return true;
  // After a purge, the next pass decides again.
  if (revisions.system < store.data.purged.system) return true;
  if (resumption === null) return false;
  const { puts, upTo } = resumption;
  sendEvents(stream, watch, toPutEvents(puts, upTo, hiddenPrefix), revisions);
  feed.advance(watch, upTo);
  return true;
}

/** A watch that is up to date still gets the deletions at the revision of an erasure. */
function findFirstRevision(
  { pendingChanges }: Watch,
  { compacted }: Moment,
  erasure: Erasure,
): number {
  return Math.max(compacted, pendingChanges === null ? erasure.watchFrom : erasure.revision);
}

function hasUnreadValue({ kv, prev_kv }: Event): boolean {
  return isUnread(kv) || isUnread(prev_kv);
}

function sendEvents(stream: WatchStream, watch: Watch, batch: EventBatch, revisions: Moment): void {
  const { responses, call, watches } = stream;
  const { events } = batch;
  if (events.length === 0 || watches.get(watch.id) !== watch || isEnded(stream)) return;
  watch.sentMs = performance.now();
  const fragments = watch.options.fragment
    ? splitIntoFragments(events)
    : [{ events, fragment: false }];
  for (const fragment of fragments) {
    const response: WatchResponse = {
      header: createResponseHeader(call, revisions.data),
      watch_id: watch.id,
      created: false,
      canceled: false,
      compact_revision: 0,
      cancel_reason: "",
      fragment: fragment.fragment,
      events: fragment.events,
    };
    if (isLong(batch) && responses.sendLong !== undefined) {
      stream.isLagging = true;
      const isReserved = events.length > unreservedEventsMax;
      responses.sendLong(response, isReserved ? 0 : fragment.events.length * heldEventBytes);
    } else stream.isLagging = !responses.send(response);
  }
}
