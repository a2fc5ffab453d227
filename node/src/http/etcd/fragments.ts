/**
 * Splits a watch response into fragments. The events of one revision are delivered together, but may be too large for
 * one message. A client that asks for fragments gets them in several messages, and all but the last have `fragment`
 * set.
 */
import { measureKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import type { Event, WatchResponse } from "../../stateMachine/etcd/schema.ts";

/** Many clients accept messages of at most 4 MiB, and a single event may be 3 MiB long. */
const fragmentBytesMax = 1_048_576;

type Fragment = Pick<WatchResponse, "events" | "fragment">;

export function* splitIntoFragments(events: readonly Event[]): Generator<Fragment, void> {
  let [start, bytes] = [0, 0];
  for (const [index, event] of events.entries()) {
    const size = measureEvent(event);
    bytes += size;
    if (bytes <= fragmentBytesMax || index === start) continue;
    yield { events: events.slice(start, index), fragment: true };
    [start, bytes] = [index, size];
  }
  yield { events: events.slice(start), fragment: false };
}

export function measureEvent({ kv, prev_kv }: Event): number {
  return (
    (kv === null ? 0 : measureKeyValue(kv)) + (prev_kv === null ? 0 : measureKeyValue(prev_kv))
  );
}
