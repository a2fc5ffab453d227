/**
 * The outcomes of commands with an idempotency key. A repeated command changes nothing and gets its first response
 * again, even if that was a refusal.
 *
 * The outcomes are stored next to the clients' keys. There is one record under each idempotency key, and another under
 * its entry's index, which is used to find the oldest keys.
 */
import { type Bytes, prefixInterval, singleKey, toBytes } from "../store/bytes.ts";
import { toUtf8 } from "../store/utf8.ts";
import { perCallerKeysVersion, readClusterVersion } from "./clusterVersion.ts";
import type { Outcome } from "./outcome.ts";
import type { Transaction } from "./transaction.ts";

/**
 * Number of idempotency keys that are remembered. The limit does not count log entries, because other clients' writes
 * would then evict a key before its client retries. It is not a duration either, because hosts control the clocks.
 */
export const keysMax = 250_000;

export type KeyRecord = {
  /** Index of the entry that first used the key. */
  readonly index: number;
  /** SHA-256 of the command, to detect a different command with the same key. */
  readonly fingerprint: string;
  readonly outcome: Outcome;
};

const orderPrefix = toBytes("idempotency/order/");
const orderInterval = prefixInterval(orderPrefix);
/**
 * Maximum number of keys evicted per command. It is more than the one key that is added, so that an oversized table
 * shrinks.
 */
const evictedPerCommandMax = 4;

export function idempotencyRecordKey(name: string): Bytes {
  return toBytes(`idempotency/key/${name}`);
}

/**
 * The name under which a key is stored. Two callers may choose the same key, so the caller's name is appended after a
 * zero byte, which no key contains.
 *
 * Members with an older release would not find such a name, and would execute the command again.
 */
function storedName({ caller, store }: Transaction, idempotencyKey: string): string {
  const isPerCaller = caller !== null && readClusterVersion(store) >= perCallerKeysVersion;
  return isPerCaller ? `${idempotencyKey}\0${toUtf8(caller)}` : idempotencyKey;
}

/** The record of a key; null when it is new or forgotten. */
export function findOutcome(transaction: Transaction, idempotencyKey: string): KeyRecord | null {
  // For records written without a caller, the owner is unknown, so they apply to every caller.
  for (const name of [storedName(transaction, idempotencyKey), idempotencyKey]) {
    const stored = transaction.get("system", idempotencyRecordKey(name))?.value ?? null;
    if (stored !== null) return readRecord(stored);
  }
  return null;
}

export function rememberOutcome(
  transaction: Transaction,
  idempotencyKey: string,
  record: KeyRecord,
  countMax = keysMax,
): void {
  const surplus = transaction.count("system", orderInterval) + 1 - countMax;
  if (surplus > 0) forgetOutcomes(transaction, Math.min(surplus, evictedPerCommandMax));
  const name = storedName(transaction, idempotencyKey);
  transaction.put("system", idempotencyRecordKey(name), writeRecord(record));
  transaction.put("system", orderKey(record.index), toBytes(name));
}

/** Forgets up to `countMax` of the oldest keys whose entries come before `index`. */
export function forgetOutcomes(
  transaction: Transaction,
  countMax: number,
  index = Number.MAX_SAFE_INTEGER,
): void {
  const end = orderKey(index);
  const orderKeys: Bytes[] = [];
  const recordKeys: Bytes[] = [];
  transaction.visit("system", orderInterval, ({ key: order, value }) => {
    if (order >= end || orderKeys.length >= countMax) return false;
    orderKeys.push(order);
    recordKeys.push(idempotencyRecordKey(value ?? ""));
    return true;
  });
  for (const key of [...orderKeys, ...recordKeys]) transaction.delete("system", singleKey(key));
}

/** The index has a fixed number of digits, so that the keys are in the order of the log. */
function orderKey(index: number): Bytes {
  return toBytes(orderPrefix + Math.max(0, index).toString(16).padStart(14, "0"));
}

function writeRecord({ index, fingerprint, outcome }: KeyRecord): Bytes {
  return toBytes(JSON.stringify([index, fingerprint, outcome]));
}

function readRecord(value: Bytes): KeyRecord {
  const [index, fingerprint, outcome] = JSON.parse(value) as [number, string, Outcome];
  return { index, fingerprint, outcome };
}
