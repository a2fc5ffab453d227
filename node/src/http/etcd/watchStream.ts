/** The state of one client's watch stream, and the operations that its requests and its delivery share. */
import type { ReadOptions, StoreReader } from "../../runtime/api/storeAccess.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import type { Lookup } from "../../stateMachine/etcd/rights.ts";
import {
  type WatchCreateRequest,
  type WatchResponse,
  watchResponse,
} from "../../stateMachine/etcd/schema.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { ChangeFeed, ChangeReader } from "./changeFeed.ts";
import { type Call, createResponseHeader, retryWithoutLeader } from "./context.ts";
import type { StreamMemory } from "./streamMemory.ts";
import type { ResponseStream } from "./streamTypes.ts";
import { areCurrent, findDenialReason, readRights, type WatchRights } from "./watchRights.ts";

export type Watch = ChangeReader & {
  readonly id: number;
  readonly options: WatchCreateRequest;
  /** When the watch was last sent events or a progress notification. */
  sentMs: number;
};

export type WatchStream = {
  readonly call: Call;
  readonly responses: ResponseStream<WatchResponse>;
  /** The events' keys are sent without it. */
  readonly hiddenPrefix: Bytes;
  readonly feed: ChangeFeed;
  readonly memory: StreamMemory;
  readonly watches: Map<number, Watch>;
  /** The watches that may have events to send, in the order of their turns. */
  readonly pendingWatches: Set<Watch>;
  /** Schedules a pass through the pending watches. */
  readonly wake: () => void;
  lastId: number;
  /** The client has not read what it was sent. */
  isLagging: boolean;
  /** Another pass is needed. */
  needsPass: boolean;
  /** A pass is scheduled or running. */
  isPassActive: boolean;
  hasFailed: boolean;
  /** The client has asked for a progress report. */
  isProgressRequested: boolean;
  /** All watches are allowed under these rights; null until the first read. */
  rights: WatchRights | null;
};

/**
 * Reads the committed state for a stream, after `enforceRights`. An error ends the stream. A member that lags keeps
 * waiting, because "no leader" would make the client give up its watches.
 */
export async function readForStream(
  stream: WatchStream,
  read: (store: Store, revisions: Moment, rights: WatchRights) => unknown,
  awaits: ReadOptions["awaits"] = "auth",
): Promise<void> {
  if (isEnded(stream)) return;
  try {
    const { call } = stream;
    const reader: StoreReader<unknown> = (store, revisions, lookup) =>
      isEnded(stream) || read(store, revisions, enforceRights(stream, revisions, lookup));
    await retryWithoutLeader(call, () => call.service.store.read("local", reader, { awaits }));
  } catch (error) {
    failStream(stream, error);
  }
}

/**
 * Cancels the watches that are no longer allowed, so that nothing is sent under outdated rights.
 * @throws EtcdError tokenEnded, rolesExpired
 */
export function enforceRights(stream: WatchStream, revisions: Moment, lookup: Lookup): WatchRights {
  if (stream.rights === null || !areCurrent(stream.rights, lookup)) {
    stream.rights = readRights(stream.call, lookup);
    cancelForbidden(stream, stream.rights, revisions);
  }
  return stream.rights;
}

export function failStream(stream: WatchStream, error: unknown): void {
  if (isEnded(stream)) return;
  stream.hasFailed = true;
  stream.responses.end(error);
}

function cancelForbidden(stream: WatchStream, rights: WatchRights, revisions: Moment): void {
  for (const watch of stream.watches.values()) {
    const reason = findDenialReason(rights, watch.options);
    if (reason !== null) cancel(stream, watch, revisions, reason);
  }
}

/** The memory of a watch: its objects, its request, and the end of its interval, which may be a copy of the key. */
export function measureWatch({ key, range_end, filters }: WatchCreateRequest): number {
  return 1_024 + 2 * key.length + range_end.length + 8 * filters.length;
}

export function isEnded({ call, hasFailed }: WatchStream): boolean {
  return hasFailed || call.signal.aborted;
}

/** @param response without its header */
export function send(
  stream: WatchStream,
  revision: number,
  response: Partial<WatchResponse>,
): void {
  const header = createResponseHeader(stream.call, revision);
  const wasLagging = stream.isLagging;
  stream.isLagging = !stream.responses.send(create(watchResponse, { ...response, header }));
  if (wasLagging && !stream.isLagging) stream.wake();
}

export function cancel(
  stream: WatchStream,
  watch: Watch,
  revisions: Moment,
  reason = "",
  compacted = 0,
): void {
  if (stream.watches.delete(watch.id)) stream.memory.free(measureWatch(watch.options));
  stream.pendingWatches.delete(watch);
  stream.feed.remove(watch);
  send(stream, revisions.data, {
    watch_id: watch.id,
    canceled: true,
    cancel_reason: reason,
    compact_revision: compacted,
  });
}
