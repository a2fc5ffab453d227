/**
 * The outcomes of commands with an idempotency key. A repeated command changes nothing and gets its first response again, refusals included.
 *
 * They are stored next to the clients' keys: a record under each idempotency key, and one under its
 * entry's index, to find the oldest.
 */
import { type Bytes, prefixInterval, singleKey, toBytes } from "../store/bytes.ts";
import { toUtf8 } from "../store/utf8.ts";
import { perCallerKeysVersion, readClusterVersion } from "./clusterVersion.ts";
import type { Outcome } from "./outcome.ts";
import type { Transaction } from "./transaction.ts";

/**
 * Number of idempotency keys that are remembered. The limit is not a number of entries: other clients' writes would
 * push a key out before its client asks again. And it is not a time, since hosts set the clocks.
 */
export const keysMax = 250_000;

export type KeyRecord = {
  /** Index of the entry that brought the key. */
  readonly index: number;
  /** SHA-256 of the command, to recognise another one with the same key. */
  readonly fingerprint: string;
  readonly outcome: Outcome;
};

const orderPrefix = toBytes("idempotency/order/");
const inOrder = prefixInterval(orderPrefix);
/** More than are added each time, so that a table that is too long shrinks. */
const forgottenAtOnce = 4;

export function idempotencyRecordKey(name: string): Bytes {
  return toBytes(`idempotency/key/${name}`);
}

/**
 * The name under which a key is stored. Two callers may choose the same key, so each has its own, separated by a
 * zero byte, which no key contains.
 *
 * Members with an older release would not find such a name, and would execute the command again.
 */
function storedName({ caller, store }: Transaction, idempotencyKey: string): string {
  const isOwn = caller !== null && readClusterVersion(store) >= perCallerKeysVersion;
  return isOwn ? `${idempotencyKey}\0${toUtf8(caller)}` : idempotencyKey;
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
  const surplus = transaction.count("system", inOrder) + 1 - countMax;
  if (surplus > 0) forgetOutcomes(transaction, Math.min(surplus, forgottenAtOnce));
  const name = storedName(transaction, idempotencyKey);
  transaction.put("system", idempotencyRecordKey(name), writeRecord(record));
  transaction.put("system", orderKey(record.index), toBytes(name));
}

/** Forgets the `countMax` oldest keys among those whose entries come before `index`. */
export function forgetOutcomes(
  transaction: Transaction,
  countMax: number,
  index = Number.MAX_SAFE_INTEGER,
): void {
  const end = orderKey(index);
  const old: Bytes[] = [];
  const keys: Bytes[] = [];
  transaction.visit("system", inOrder, ({ key: order, value }) => {
    if (order >= end || old.length >= countMax) return false;
    old.push(order);
    keys.push(idempotencyRecordKey(value ?? ""));
    return true;
  });
  for (const key of [...old, ...keys]) transaction.delete("system", singleKey(key));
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
