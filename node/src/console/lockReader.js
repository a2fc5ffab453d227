/**
 * Finds locks and elections, which etcd's API cannot list.
 *
 * Each client of a lock has the key `NAME/LEASE`, attached to that lease, with the lease's id in hex. The client with
 * the oldest key below `NAME/` holds the lock. Elections work in the same way.
 */
import { isDenial } from "./api.js";
import { callEtcd, encodeText, formatLeaseId, fromBase64, prefixEnd, toBase64 } from "./etcd.js";

/** @import { KeyValue } from "../../browser/responses.ts" */

/**
 * @typedef {object} Queue
 * @property {string} name in base64
 * @property {readonly KeyValue[] | null} first the holder and the next clients; null if the user may not read them
 * @property {number} length the number of clients, including the holder
 */

const scannedKeysMax = 10_000;
const shownClientsMax = 6;

/**
 * @param {Pick<KeyValue, "key" | "lease">} keyValue
 * @returns {string[]} the name of the key's lock in base64, or nothing if the key is not part of a lock
 */
export function findLockName({ key, lease }) {
  if (lease === undefined) return [];
  const [bytes, suffix] = [atob(key), `/${formatLeaseId(lease)}`];
  return bytes.endsWith(suffix) ? [btoa(bytes.slice(0, -suffix.length))] : [];
}

/**
 * Searches the first keys with a prefix for locks.
 *
 * @param {string} prefix
 * @returns {Promise<{ names: string[], scannedKeys: number, totalKeys: number } | null>} null if the user may not read them
 */
export async function scanForLocks(prefix) {
  const from = prefix === "" ? Uint8Array.of(0) : encodeText(prefix);
  const range = { key: toBase64(from), range_end: toBase64(prefixEnd(encodeText(prefix))) };
  const response = await readRange({ ...range, keys_only: true, limit: scannedKeysMax });
  if (response === null) return null;
  const { kvs = [], count = "0" } = response;
  return { names: kvs.flatMap(findLockName), scannedKeys: kvs.length, totalKeys: Number(count) };
}

/**
 * @param {string} name in base64
 * @returns {Promise<Queue>}
 */
export async function readQueue(name) {
  const prefix = Uint8Array.of(...fromBase64(name), ...encodeText("/"));
  const response = await readRange({
    key: toBase64(prefix),
    range_end: toBase64(prefixEnd(prefix)),
    sort_target: "CREATE",
    sort_order: "ASCEND",
    limit: shownClientsMax,
  });
  if (response === null) return { name, first: null, length: 0 };
  return { name, first: response.kvs ?? [], length: Number(response.count ?? 0) };
}

/**
 * False if the queue has emptied, or if it is a folder of leased keys, one of which is named after its lease by chance.
 *
 * @param {Queue} queue
 */
export function isHeldLock({ first }) {
  if (first === null) return true;
  const leased = first.filter(({ lease }) => lease !== undefined);
  return first.length > 0 && leased.every((keyValue) => findLockName(keyValue).length > 0);
}

/** @param {object} range */
const readRange = (range) =>
  callEtcd("kv/range", range).catch((error) => (isDenial(error) ? null : Promise.reject(error)));
