/** Reports to a client that its watches have no events up to the current revision. */
import type { Moment } from "../../store/store.ts";
import { send, type Watch, type WatchStream } from "./watchStream.ts";

/** A watch with `progress_notify` gets a notification after this long without events. */
export const progressMs = 600_000;

/** Responds to a progress request once all watches are synced with this member. `revisions` must be the store's current revisions. */
export function reportProgress(stream: WatchStream, revisions: Moment): void {
  if (!stream.isProgressRequested || stream.isLagging) return;
  if (![...stream.watches.values()].every((watch) => isSynced(stream, watch, revisions))) {
    stream.feed.afterNextScan(stream.wake);
    return;
  }
  stream.isProgressRequested = false;
  send(stream, revisions.data, { watch_id: -1 });
}

export function notifyOfProgress(stream: WatchStream, revisions: Moment): void {
  const nowMs = performance.now();
  for (const watch of stream.watches.values()) {
    const isDue = watch.options.progress_notify && nowMs - watch.sentMs > progressMs;
    if (!isDue || stream.isLagging || !isSynced(stream, watch, revisions)) continue;
    watch.sentMs = nowMs;
    send(stream, revisions.data, { watch_id: watch.id });
  }
}

/**
 * Whether it is correct to report progress at `revisions` for this watch. Clients resume from the reported revision: a
 * revision higher than they have seen would lose events, and a lower revision would repeat events. A watch can be ahead
 * of this member if it was resumed here while the member lags.
 */
function isSynced({ feed }: WatchStream, watch: Watch, revisions: Moment): boolean {
  return feed.getReadRevision(watch) === revisions.data;
}
