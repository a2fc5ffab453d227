/**
 * Chooses which stored response to forget (idempotency.ts): the oldest one of the service that stores the most. So one service's
 * responses do not make a smaller service execute a request twice.
 *
 * The keys of the order are sorted into one queue for each service, but only as far as is needed to find such a response.
 */
import { type Bytes, keyAfter, prefixInterval, toBytes } from "../store/bytes.ts";
import { add, type Changes, changeAt, forgetFirst, noChanges } from "../store/changes.ts";
import { type Keyspace, memorySize, versionAt, visitKeys } from "../store/keyspace.ts";
import { followKeys } from "../store/meters.ts";
import type { Version } from "../store/version.ts";

type Prefixes = { readonly recordPrefix: Bytes; readonly orderPrefix: Bytes };
/** A response that is about to be stored. */
export type Incoming = { readonly service: string; readonly bytes: number };

type Order = {
  /** Responses that name no service count as those of one. */
  readonly bytesByService: Map<string, number>;
  readonly queues: Map<string, Changes<Bytes>>;
  /** The queues have all keys of the order that come before this one. */
  sortedTo: Bytes;
};

const newest = Number.POSITIVE_INFINITY;
/** Keys sorted per call, which takes about 10 ms. */
const sortedAtOnce = 5_000;
const orders = new WeakMap<Keyspace, Map<Prefixes, Order>>();

/**
 * The caller must delete the response.
 * @returns its row of the order; null if none should go, or a later call has to go on searching
 */
export function takeNextToEvict(
  system: Keyspace,
  table: Prefixes,
  incoming?: Incoming,
): Version | null {
  const order = openOrder(system, table);
  const sizes = new Map(order.bytesByService);
  if (incoming) sizes.set(incoming.service, (sizes.get(incoming.service) ?? 0) + incoming.bytes);
  for (const [service] of [...sizes].sort(([, a], [, b]) => b - a)) {
    // The incoming response alone is larger than what any other service stores.
    if (!order.bytesByService.has(service)) return null;
    const queued = takeOldest(system, order, service);
    if (queued !== null) return queued;
    const isAtEnd = sortUntil(system, table, order, service);
    if (!isAtEnd) return takeOldest(system, order, service);
  }
  return null;
}

function takeOldest(system: Keyspace, { queues }: Order, service: string): Version | null {
  const queue = queues.get(service) ?? noChanges();
  for (let key = changeAt(queue, queue.begin); key; key = changeAt(queue, queue.begin)) {
    forgetFirst(queue);
    const row = versionAt(system, key, newest);
    if (row !== null) return row;
  }
  return null;
}

/** @returns whether the order has ended without a response of this service */
function sortUntil(system: Keyspace, table: Prefixes, order: Order, service: string): boolean {
  let [count, goesOn] = [0, true];
  const rest = { ...prefixInterval(table.orderPrefix), from: order.sortedTo };
  visitKeys(system, rest, newest, ({ key, value }) => {
    const found = parseService(versionAt(system, toBytes(table.recordPrefix + value), newest));
    const queue = order.queues.get(found) ?? noChanges();
    add(queue, key);
    order.queues.set(found, queue);
    order.sortedTo = keyAfter(key);
    count += 1;
    goesOn = found !== service && count < sortedAtOnce;
    return goesOn;
  });
  return goesOn;
}

function openOrder(system: Keyspace, table: Prefixes): Order {
  const byTable = orders.get(system) ?? new Map<Prefixes, Order>();
  const known = byTable.get(table);
  if (known !== undefined) return known;
  const order: Order = {
    bytesByService: new Map(),
    queues: new Map(),
    sortedTo: table.orderPrefix,
  };
  followKeys(system, prefixInterval(table.recordPrefix), (record, sign) => {
    const service = parseService(record);
    const bytes = (order.bytesByService.get(service) ?? 0) + sign * memorySize(record);
    if (bytes === 0) order.bytesByService.delete(service);
    else order.bytesByService.set(service, bytes);
  });
  followKeys(system, prefixInterval(table.orderPrefix), ({ key }, sign) => {
    // An eviction was undone, or a backup is being restored.
    if (sign === -1 || key >= order.sortedTo) return;
    order.queues.clear();
    order.sortedTo = table.orderPrefix;
  });
  orders.set(system, byTable.set(table, order));
  return order;
}

/** A record is a JSON list, which ends with the service's name if it has one. */
function parseService(record: Version | null): string {
  const text = record?.value ?? "";
  return text.endsWith('"]') ? text.slice(text.lastIndexOf('"', text.length - 3) + 1, -2) : "";
}
