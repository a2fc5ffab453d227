/**
 * The counter of the first releases, kept so that their logs and requests still work. It is a number that only grows.
 * Its key is like any other, and the value is the number in digits.
 */
import { type Bytes, singleKey, toBytes } from "../store/bytes.ts";
import type { Outcome } from "./handlerTypes.ts";
import type { Transaction } from "./transaction.ts";

export const counterKey = toBytes("dstack-cluster/counter");
export const byMin = 1;
export const byMax = 2 ** 31 - 1;

/** Whether the counter can be raised by `by`. */
export function isIncrement(by: number): boolean {
  return Number.isInteger(by) && by >= byMin && by <= byMax;
}

/** @param value the value of `counterKey`; null if it is not set */
export function parseCount(value: Bytes | null): number | null {
  return value === null ? 0 : readInteger(value);
}

/** @param command how much to raise it by, in digits */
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
    const most = `at most ${Number.MAX_SAFE_INTEGER}`;
    const reason = `the counter stands at ${count} and holds ${most}: ${by} is too much`;
    return { kind: "refused", reason };
  }
  transaction.put("data", counterKey, toBytes(String(value)));
  return { kind: "applied", result: String(value) };
}

/** Reads a decimal without sign or leading zeros, so that each number has only one text. */
function readInteger(text: string): number | null {
  if (!/^(?:0|[1-9][0-9]{0,15})$/.test(text)) return null;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : null;
}
