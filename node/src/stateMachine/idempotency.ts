/**
 * The outcomes of commands with an idempotency key. A repeated command changes nothing and gets its first
 * answer again, refusals included.
 *
 * They are stored next to the clients' keys: a record under each idempotency key, and one under its
 * entry's index, to find the oldest.
 */
import { type Bytes, bytesOf, only, startingWith } from "../store/bytes.ts";
import { toUtf8 } from "../store/utf8.ts";
import { clusterVersionIn, withOwnKeys } from "./clusterVersion.ts";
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

const orderPrefix = bytesOf("idempotency/order/");
const inOrder = startingWith(orderPrefix);
/** More than are added each time, so that a table that is too long shrinks. */
const forgottenAtOnce = 4;

export function recordKeyOf(name: string): Bytes {
  return bytesOf(`idempotency/key/${name}`);
}

/**
 * The name under which a key is stored. Two callers may choose the same key, so each has its own, separated by a
 * zero byte, which no key contains.
 *
 * Members that do not know this yet would execute again the commands under such a name.
 */
function nameOf({ caller, store }: Transaction, idempotencyKey: string): string {
  const isOwn = caller !== null && clusterVersionIn(store) >= withOwnKeys;
  return isOwn ? `${idempotencyKey}\0${toUtf8(caller)}` : idempotencyKey;
}

/** The record of a key; null when it is new or forgotten. */
export function recall(transaction: Transaction, idempotencyKey: string): KeyRecord | null {
  // For records written without a caller, nobody knows any more whose they are. They count for everybody.
  for (const name of [nameOf(transaction, idempotencyKey), idempotencyKey]) {
    const held = transaction.get("system", recordKeyOf(name))?.value ?? null;
    if (held !== null) return readRecord(held);
  }
  return null;
}

export function remember(
  transaction: Transaction,
  idempotencyKey: string,
  record: KeyRecord,
  most = keysMax,
): void {
  const surplus = transaction.count("system", inOrder) + 1 - most;
  if (surplus > 0) forget(transaction, Math.min(surplus, forgottenAtOnce));
  const name = nameOf(transaction, idempotencyKey);
  transaction.put("system", recordKeyOf(name), writeRecord(record));
  transaction.put("system", orderKeyOf(record.index), bytesOf(name));
}

/** Forgets the `most` oldest keys among those whose entries come before `index`. */
export function forget(
  transaction: Transaction,
  most: number,
  index = Number.MAX_SAFE_INTEGER,
): void {
  const end = orderKeyOf(index);
  const old: Bytes[] = [];
  const keys: Bytes[] = [];
  transaction.visit("system", inOrder, ({ key: order, value }) => {
    if (order >= end || old.length >= most) return false;
    old.push(order);
    keys.push(recordKeyOf(value ?? ""));
    return true;
  });
  for (const key of [...old, ...keys]) transaction.delete("system", only(key));
}

/** The index has a fixed number of digits, so that the keys are in the order of the log. */
function orderKeyOf(index: number): Bytes {
  return bytesOf(orderPrefix + Math.max(0, index).toString(16).padStart(14, "0"));
}

function writeRecord({ index, fingerprint, outcome }: KeyRecord): Bytes {
  return bytesOf(JSON.stringify([index, fingerprint, outcome]));
}

function readRecord(value: Bytes): KeyRecord {
  const [index, fingerprint, outcome] = JSON.parse(value) as [number, string, Outcome];
  return { index, fingerprint, outcome };
}
