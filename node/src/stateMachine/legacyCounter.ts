/**
 * The counter of the first releases, kept so that their logs and requests still work. It is a number that only grows.
 * It is stored under an ordinary key, as decimal text.
 */
import { type Bytes, singleKey, toBytes } from "../store/bytes.ts";
import type { Outcome } from "./handlerTypes.ts";
import type { Transaction } from "./transaction.ts";

export const counterKey = toBytes("dstack-cluster/counter");
export const byMin = 1;
export const byMax = 2 ** 31 - 1;

/** Whether the counter can be incremented by `by`. */
export function isIncrement(by: number): boolean {
  return Number.isInteger(by) && by >= byMin && by <= byMax;
}

/** @param value the value of `counterKey`; null if it is not set */
export function parseCount(value: Bytes | null): number | null {
  return value === null ? 0 : readInteger(value);
}

/** @param command the amount to add, as decimal text */
export function increment(transaction: Transaction, command: string): Outcome {
  const by = readInteger(command);
  if (by === null || !isIncrement(by)) {
    return { kind: "refused", reason: "not a command of counter" };
  }
  transaction.rights.requireWrite(singleKey(counterKey));
  const stored = transaction.get("data", counterKey)?.value ?? null;
  const count = parseCount(stored);
  if (count === null) {
    const reason = `the key ${counterKey} holds no number: somebody wrote it by another way`;
    return { kind: "refused", reason };
  }
  const value = count + by;
  if (value > Number.MAX_SAFE_INTEGER) {
    const limitText = `at most ${Number.MAX_SAFE_INTEGER}`;
    const reason = `the counter stands at ${count} and holds ${limitText}: ${by} is too much`;
    return { kind: "refused", reason };
  }
  transaction.put("data", counterKey, toBytes(String(value)));
  return { kind: "applied", result: String(value) };
}

/** Parses a decimal number without sign or leading zeros, so that each number has only one representation. */
function readInteger(text: string): number | null {
  if (!/^(?:0|[1-9][0-9]{0,15})$/.test(text)) return null;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : null;
}
