/** The smallest command for tests of the state machine and for the simulation: it adds to a number under an ordinary key. */
import { counterKey } from "../../node/src/stateMachine/counterKey.ts";
import type { Handlers, Outcome } from "../../node/src/stateMachine/handlerTypes.ts";
import { encodeRequest } from "../../node/src/stateMachine/request.ts";
import type { Transaction } from "../../node/src/stateMachine/transaction.ts";
import { type Bytes, singleKey, toBytes } from "../../node/src/store/bytes.ts";

export const counterHandlers: Handlers = { counter: increment };

export function encodeIncrement(
  by: number,
  idempotencyKey: string | null,
  caller: string | null = null,
): Uint8Array {
  return encodeRequest({ caller, service: "counter", idempotencyKey, command: String(by) });
}

/** @param value the value of `counterKey`; null if it is not set */
export function parseCount(value: Bytes | null): number | null {
  return value === null ? 0 : readInteger(value);
}

/** @param command the amount to add, as decimal text. Zero is refused, which gives an entry that changes nothing. */
function increment(transaction: Transaction, command: string): Outcome {
  const by = readInteger(command);
  if (by === null || by === 0) {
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
  transaction.put("data", counterKey, toBytes(String(value)));
  return { kind: "applied", result: String(value) };
}

/** Parses a decimal number without sign or leading zeros, so that each number has only one representation. */
function readInteger(text: string): number | null {
  if (!/^(?:0|[1-9][0-9]{0,15})$/.test(text)) return null;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : null;
}
