/** Reports to a client that its watches have no events up to the current revision. */
import type { Moment } from "../../store/store.ts";
import { send, type Watch, type WatchStream } from "./watchStream.ts";

/** A watch with `progress_notify` gets a notification after this long without events. */
export const progressMs = 600_000;

/** Responds to a progress request once all watches are synced with this member. `at` must be the current moment. */
export function reportProgress(stream: WatchStream, at: Moment): void {
  if (!stream.owesProgress || stream.isLagging) return;
  if (![...stream.watches.values()].every((watch) => isSynced(stream, watch, at))) {
    stream.feed.afterNextScan(stream.wake);
    return;
  }
  stream.owesProgress = false;
  send(stream, at.data, { watch_id: -1 });
}

export function notifyOfProgress(stream: WatchStream, at: Moment): void {
  const nowMs = performance.now();
  for (const watch of stream.watches.values()) {
    const isDue = watch.options.progress_notify && nowMs - watch.sentMs > progressMs;
    if (!isDue || stream.isLagging || !isSynced(stream, watch, at)) continue;
    watch.sentMs = nowMs;
    send(stream, at.data, { watch_id: watch.id });
  }
}

/**
 * Whether it is correct to report progress at `at` for this watch. Clients resume from the reported revision: a
 * revision higher than they have seen would lose events, and a lower revision would repeat events. A watch can be ahead
 * of this member if it was resumed here while the member lags.
 */
function isSynced({ feed }: WatchStream, watch: Watch, at: Moment): boolean {
  return feed.seenBy(watch) === at.data;
}
