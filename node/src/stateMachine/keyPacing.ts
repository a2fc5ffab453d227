/**
 * Limits how fast a table of stored responses (idempotency.ts) takes new keys, so that it has room for every key whose
 * client may still retry.
 *
 * Refusing keys only once the table is full of young ones would let a short flood shut everybody out until its keys have
 * aged. So each key costs time instead: a whole table costs `turnoverMs`, and the leader admits keys while it is at most
 * `burstMs` behind. No span of `protectedMs` then admits more than a table and one key, and new keys fit as soon as a flood ends.
 *
 * The time is the entries' cluster time. A host that runs the leader's clock fast shortens the protection, and one that
 * slows it admits fewer keys. The debt is not replicated, so each change of leader can add one burst to a table.
 */
import type { Bytes } from "../store/bytes.ts";
import type { Transaction } from "./transaction.ts";

type Now = Pick<Transaction, "store" | "position">;

/** The client library's default timeout, and the time for which a member works on the last attempt. */
export const protectedMs = 35_000;
const burstMs = 5_000;
const turnoverMs = protectedMs + burstMs;
/** The largest part of a table that one key may take. A larger key would hold up the others for more than a burst. */
export const keyFractionMax = burstMs / turnoverMs;

export function admitsKey(now: Now, table: Bytes): boolean {
  return readDebtMs(now, table) < burstMs;
}

/** @param fraction the part of the table that the key takes */
export function chargeKey(now: Now, table: Bytes, fraction: number): void {
  const debtMs = readDebtMs(now, table) + fraction * turnoverMs;
  now.store.keyDebts.set(table, { debtMs, timeMs: now.position.timeMs });
}

/** A time far ahead comes from a wrong clock or from a backup, and must not protect a key until then. */
export function isProtected({ position }: Now, storedMs: number): boolean {
  return Math.abs(position.timeMs - storedMs) < protectedMs;
}

function readDebtMs({ store, position }: Now, table: Bytes): number {
  const { debtMs = 0, timeMs = 0 } = store.keyDebts.get(table) ?? {};
  // A clock that was set back must not stop the payment.
  return Math.max(0, debtMs - Math.abs(position.timeMs - timeMs));
}
