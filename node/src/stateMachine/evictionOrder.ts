/**
 * Chooses which stored response to evict (idempotency.ts): the oldest one of the service that stores the most. So one
 * service's responses do not make a smaller service execute a request twice. A response whose client may still retry is
 * never chosen, and the next largest service loses its oldest instead.
 *
 * A table has one order row for each response, oldest first, with all services mixed. Scanning the table for each eviction
 * would be too slow, so the store keeps an index: the bytes of each service, and a queue of its order rows. The bytes follow
 * every change of the table. The queues are filled only as far as an eviction needs.
 */
import { type Bytes, keyAfter, prefixInterval, toBytes } from "../store/bytes.ts";
import { add, changeAt, forgetFirst, noChanges } from "../store/changes.ts";
import { type Keyspace, memorySize, versionAt, visitKeys } from "../store/keyspace.ts";
import { followKeys } from "../store/meters.ts";
import type { EvictionIndex, Store } from "../store/store.ts";
import type { Version } from "../store/version.ts";

export type ResponseTable = {
  readonly recordPrefix: Bytes;
  /** The value of an order row is the key of its record, without `recordPrefix`. */
  readonly orderPrefix: Bytes;
  /** Returns the empty name for a record without a service. */
  readonly readService: (record: Version | null) => string;
};

/** A response that is about to be stored. */
export type Incoming = { readonly service: string; readonly bytes: number };

type Search =
  | { readonly kind: "found"; readonly orderRow: Version }
  | { readonly kind: "none" }
  /** The search has reached `queuedAtOnce`. The next one continues from there. */
  | { readonly kind: "unfinished" };

const newest = Number.POSITIVE_INFINITY;
/** Maximum number of rows that one search adds to the queues, which takes about 10 ms. */
const queuedAtOnce = 5_000;

type IsProtected = (orderKey: Bytes) => boolean;

/** The caller must delete the response that is found, because it has left its queue. */
export function takeNextToEvict(
  store: Store,
  table: ResponseTable,
  isProtected: IsProtected,
  incoming?: Incoming,
): Search {
  const index = store.evictionIndexes.get(table.orderPrefix) ?? createIndex(store.system, table);
  store.evictionIndexes.set(table.orderPrefix, index);
  for (const service of listLargestFirst(index, incoming)) {
    // This is the incoming response's service, which stores nothing yet. The remaining services are smaller, so they keep theirs.
    if (!index.bytesByService.has(service)) break;
    const search = takeOldest(store.system, table, index, service, isProtected);
    if (search.kind !== "none") return search;
  }
  return { kind: "none" };
}

function listLargestFirst(index: EvictionIndex, incoming?: Incoming): readonly string[] {
  const sizes = new Map(index.bytesByService);
  if (incoming) sizes.set(incoming.service, (sizes.get(incoming.service) ?? 0) + incoming.bytes);
  return [...sizes].sort(([, a], [, b]) => b - a).map(([service]) => service);
}

function takeOldest(
  system: Keyspace,
  table: ResponseTable,
  index: EvictionIndex,
  service: string,
  isProtected: IsProtected,
): Search {
  const queue = index.queues.get(service) ?? noChanges();
  for (let key = changeAt(queue, queue.begin); key; key = changeAt(queue, queue.begin)) {
    const orderRow = versionAt(system, key, newest);
    if (orderRow !== null && isProtected(key)) return { kind: "none" };
    forgetFirst(queue);
    // The row may have been deleted since it was queued.
    if (orderRow !== null) return { kind: "found", orderRow };
  }
  return searchUnqueued(system, table, index, service, isProtected);
}

/** Finds the service's first row that is not queued yet, and queues the other services' rows on the way. */
function searchUnqueued(
  system: Keyspace,
  table: ResponseTable,
  index: EvictionIndex,
  service: string,
  isProtected: IsProtected,
): Search {
  let search: Search = { kind: "none" };
  let queuedCount = 0;
  const unqueued = { ...prefixInterval(table.orderPrefix), from: index.unqueuedFrom };
  visitKeys(system, unqueued, newest, (orderRow) => {
    index.unqueuedFrom = keyAfter(orderRow.key);
    const record = versionAt(system, toBytes(table.recordPrefix + orderRow.value), newest);
    const rowService = table.readService(record);
    if (rowService === service && !isProtected(orderRow.key)) {
      search = { kind: "found", orderRow };
      return false;
    }
    const queue = index.queues.get(rowService) ?? noChanges();
    add(queue, orderRow.key);
    index.queues.set(rowService, queue);
    if (rowService === service) return false;
    queuedCount += 1;
    if (queuedCount < queuedAtOnce) return true;
    search = { kind: "unfinished" };
    return false;
  });
  return search;
}

function createIndex(system: Keyspace, table: ResponseTable): EvictionIndex {
  const index: EvictionIndex = {
    bytesByService: new Map(),
    queues: new Map(),
    unqueuedFrom: table.orderPrefix,
  };
  followKeys(system, prefixInterval(table.recordPrefix), (record, sign) => {
    const service = table.readService(record);
    const bytes = (index.bytesByService.get(service) ?? 0) + sign * memorySize(record);
    if (bytes === 0) index.bytesByService.delete(service);
    else index.bytesByService.set(service, bytes);
  });
  followKeys(system, prefixInterval(table.orderPrefix), ({ key }, sign) => {
    if (sign === -1 || key >= index.unqueuedFrom) return;
    // The queues lack this old row: an eviction was undone, or a backup is being restored.
    index.queues.clear();
    index.unqueuedFrom = table.orderPrefix;
  });
  return index;
}
