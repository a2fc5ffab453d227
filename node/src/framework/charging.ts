/** Decides which part of the quota a command's writes count against, and refuses the command if they do not fit. */
import {
  type Charges,
  computeCharges,
  measureAnonymousShare,
} from "../stateMachine/anonymousShare.ts";
import type { Transaction } from "../stateMachine/transaction.ts";
import type { Budget } from "./declarations.ts";
import type { DraftWrite } from "./draft.ts";
import { TemporaryRefusal } from "./refusal.ts";

/** How much of the anonymous share may be in use after a command. */
const usedFractionMax = { share: 0.75, reserve: 1 } as const;

/** @throws TemporaryRefusal anonymous.full, unless `mayRefuse` is false */
export function chargeWrites(
  transaction: Transaction,
  writes: readonly DraftWrite[],
  { budget, mayRefuse }: { readonly budget: Budget; readonly mayRefuse: boolean },
): Charges["amounts"] {
  const { amounts, addedBytes } = computeCharges(transaction, writes, budget !== "store");
  if (budget === "store" || addedBytes <= 0 || !mayRefuse) return amounts;
  const { liveBytes, quotaBytes } = measureAnonymousShare(transaction.store, transaction.quota);
  const bytesMax = Math.floor(quotaBytes * usedFractionMax[budget]);
  if (liveBytes + addedBytes <= bytesMax) return amounts;
  const detail =
    `this would store ${addedBytes} bytes, and callers without a login have used ${liveBytes} of the ${bytesMax} that are open to this call: ` +
    "sign in, try again later, or ask the operator to free their share of the store";
  throw new TemporaryRefusal(409, "anonymous.full", { detail });
}
