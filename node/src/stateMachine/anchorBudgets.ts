/**
 * How many anchors each app has used. The counts are in the state, so that neither a restart nor a new leader resets them.
 * They fall evenly, by the daily budget in a day.
 */
import { toBytes } from "../store/bytes.ts";
import type { Lookup } from "./etcd/rights.ts";
import type { Outcome } from "./handlerTypes.ts";
import type { Request } from "./request.ts";
import type { Transaction } from "./transaction.ts";

/** `used` lists each app with its count at `timeMs`. */
type Usage = { readonly timeMs: number; readonly used: readonly (readonly [string, number])[] };
type Charge = { readonly apps: readonly string[]; readonly perDay: number };

export const chargeAnchorService = "@charge-anchor";
const usageKey = toBytes("anchorBudgets");
const dayMs = 86_400_000;

/** @returns the time until the app may use another anchor; 0 if it may now */
export function findBudgetWaitMs(
  lookup: Lookup,
  app: string,
  perDay: number,
  timeMs: number,
): number {
  const used = readUsed(lookup, perDay, timeMs).get(app) ?? 0;
  return Math.max(0, Math.ceil(((used + 1 - perDay) * dayMs) / perDay));
}

/** @returns null if no app has ever paid for an anchor */
export function readLastChargeMs(lookup: Lookup): number | null {
  const stored = lookup(usageKey);
  return stored === null ? null : (JSON.parse(stored) as Usage).timeMs;
}

export function toChargeRequest(charge: Charge): Request {
  const command = JSON.stringify(charge);
  return { caller: null, idempotencyKey: null, service: chargeAnchorService, command };
}

/** Only the leader requests this. It never refuses, because the calls have run: an app may overdraw, and then waits longer. */
export function chargeAnchor(transaction: Transaction, command: string): Outcome {
  const { apps, perDay } = JSON.parse(command) as Charge;
  if (apps.length > 0) {
    const { timeMs } = transaction.position;
    const used = readUsed(transaction.lookup, perDay, timeMs);
    for (const app of apps) used.set(app, (used.get(app) ?? 0) + 1);
    const usage: Usage = { timeMs, used: [...used] };
    transaction.putBeyondQuota("system", usageKey, toBytes(JSON.stringify(usage)));
  }
  return { kind: "applied", result: "" };
}

function readUsed(lookup: Lookup, perDay: number, timeMs: number): Map<string, number> {
  const stored = lookup(usageKey);
  if (stored === null) return new Map();
  const usage = JSON.parse(stored) as Usage;
  const refilled = (Math.max(0, timeMs - usage.timeMs) * perDay) / dayMs;
  const remaining = usage.used.filter(([, count]) => count > refilled);
  return new Map(remaining.map(([app, count]) => [app, count - refilled]));
}
