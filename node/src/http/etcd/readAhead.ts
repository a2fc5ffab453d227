/**
 * Lets a long response read its values while it is sent. The values that come next are loaded into the cache, so that
 * the encoder finds them there. Until the response is sent, its files are kept, even if its revision is compacted.
 */
import { isUnread, type StoredKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import type { Event, KeyValue } from "../../stateMachine/etcd/schema.ts";
import { toBytes } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { loadAhead, needsLoading, type StoredVersion } from "../../store/storedValues.ts";

export type ReadAhead = {
  /** Take these steps before each 32 KiB that are encoded. */
  load(): Steps<void>;
  /** The response with zeros in place of the values that are in files. Its encoding is as long as the real one. */
  blank(): Steps<unknown>;
  release(): void;
};

/** The responses of a range and of a watch. No other has values that are still unread. */
type LongResponse = { readonly kvs?: readonly KeyValue[]; readonly events?: readonly Event[] };

/** An encoder takes this much, and one more event with two values. */
const neededBytes = 32_768;
const valuesInEvent = 2;
const listedAtOnce = 2_000;

export function* startReadAhead(message: unknown): Steps<ReadAhead> {
  const response = message as LongResponse;
  const unread: StoredKeyValue[] = [];
  const versions: StoredVersion[] = [];
  let release: (() => void) | null = null;
  let next = 0;

  function add(kv: KeyValue | null): void {
    if (!isUnread(kv)) return;
    release ??= kv.stored.file.reader.hold();
    unread.push(kv);
    versions.push(kv.stored);
  }

  yield* mapInSteps(response.kvs ?? [], add);
  yield* mapInSteps(response.events ?? [], ({ kv, prev_kv }) => [add(kv), add(prev_kv)]);

  return {
    *load() {
      while (unread[next]?.isTaken === true) next += 1;
      let [bytes, beyond] = [0, 0];
      for (let at = next; at < versions.length && beyond < valuesInEvent; at += 1) {
        const version = versions[at] ?? null;
        if (needsLoading(version)) yield* loadAhead(versions, at);
        if (bytes >= neededBytes) beyond += 1;
        bytes += versions[at]?.valueBytes ?? 0;
      }
    },
    *blank() {
      return unread.length === 0 ? response : yield* blankValues(response);
    },
    release: () => release?.(),
  };
}

function* blankValues({ kvs, events, ...rest }: LongResponse): Steps<LongResponse> {
  let zeros = "";
  function blank(kv: KeyValue | null): KeyValue | null {
    if (!isUnread(kv)) return kv;
    const { key, create_revision, mod_revision, version, lease, stored } = kv;
    if (zeros.length < stored.valueBytes) zeros = "\0".repeat(2 * stored.valueBytes);
    const value = toBytes(zeros.slice(0, stored.valueBytes));
    return { key, create_revision, mod_revision, version, value, lease };
  }
  return {
    ...rest,
    kvs: yield* mapInSteps(kvs ?? [], (kv) => blank(kv) ?? kv),
    events: yield* mapInSteps(events ?? [], (event) => ({
      ...event,
      kv: blank(event.kv),
      prev_kv: blank(event.prev_kv),
    })),
  };
}

function* mapInSteps<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Result,
): Steps<Result[]> {
  const results: Result[] = [];
  for (const item of items) if (results.push(map(item)) % listedAtOnce === 0) yield;
  return results;
}
