/**
 * Lets a long response read its values while it is sent. The values that come next are loaded into the cache, so that
 * the encoder finds them there. Its files are kept meanwhile, even if its revision is compacted: see `ValueHold`.
 */
import { isUnread, type StoredKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import type { Event, KeyValue } from "../../stateMachine/etcd/schema.ts";
import { toBytes } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import {
  loadAhead,
  needsLoading,
  type StoredVersion,
  type ValueHold,
} from "../../store/storedValues.ts";

export type ReadAhead = {
  /** Run this before encoding each 32 KiB of the response. */
  load(): Steps<void>;
  /** The response with zeros in place of the values that are in files. Its encoding is as long as the real one. */
  withBlankValues(): Steps<unknown>;
  release(): void;
};

/**
 * The response of a range or of a watch. Only these responses can contain values that have not been read from disk yet.
 */
type LongResponse = { readonly kvs?: readonly KeyValue[]; readonly events?: readonly Event[] };

/** Bytes consumed per encoding step. A step may exceed this by one event, which has two values. */
const bytesPerEncodingStep = 32_768;
const valuesInEvent = 2;
const itemsPerStep = 2_000;

export function* startReadAhead(message: unknown): Steps<ReadAhead> {
  const response = message as LongResponse;
  const unread: StoredKeyValue[] = [];
  const versions: StoredVersion[] = [];
  let hold: ValueHold | undefined;
  let nextIndex = 0;

  function add(kv: KeyValue | null): void {
    if (!isUnread(kv)) return;
    hold ??= kv.stored.file.reader.hold();
    unread.push(kv);
    versions.push(kv.stored);
  }

  yield* mapInSteps(response.kvs ?? [], add);
  yield* mapInSteps(response.events ?? [], ({ kv, prev_kv }) => [add(kv), add(prev_kv)]);
  if (hold !== undefined) yield* hold.narrow([versions], "response");

  return {
    *load() {
      while (unread[nextIndex]?.isEncoded === true) nextIndex += 1;
      let [bytes, extraValues] = [0, 0];
      for (
        let index = nextIndex;
        index < versions.length && extraValues < valuesInEvent;
        index += 1
      ) {
        const version = versions[index] ?? null;
        if (needsLoading(version)) yield* loadAhead(versions, index);
        if (bytes >= bytesPerEncodingStep) extraValues += 1;
        bytes += versions[index]?.valueBytes ?? 0;
      }
    },
    *withBlankValues() {
      return unread.length === 0 ? response : yield* blankValues(response);
    },
    release: () => hold?.release(),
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
  for (const item of items) if (results.push(map(item)) % itemsPerStep === 0) yield;
  return results;
}
