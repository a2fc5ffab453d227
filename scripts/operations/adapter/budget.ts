/** Limits what an account spends. */
import * as Value from "ox/Value";
import { RefusedError } from "../../../node/client/errors.ts";
import { RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../lib/failure.ts";
import type { Account, MinedTransaction, OutgoingTransaction } from "../jobs/account.ts";
import { refuse } from "./fields.ts";

/**
 * Transactions are sent one at a time, so that no two use the same nonce or the same remaining budget. Transactions
 * without a value collect earnings, and do not count against the budget. If it is unknown whether a transaction was
 * mined, its value counts as spent.
 *
 * @param budget in wei
 * @param stopSignal once it is aborted, transactions with a value are refused
 */
export function withBudget(account: Account, budget: bigint, stopSignal?: AbortSignal): Account {
  let remaining = budget;
  let queue: Promise<unknown> = Promise.resolve();

  async function send(purpose: string, outgoing: OutgoingTransaction): Promise<MinedTransaction> {
    const { value = 0n } = outgoing;
    if (value === 0n) return await account.send(purpose, outgoing);
    const requireValueWithin = (limit: bigint, code: string, limitDescription: string) => {
      const [requested, available] = [value, limit].map((wei) => Value.formatEther(wei));
      if (value > limit)
        refuse(
          402,
          code,
          `expected at most ${available} coins, ${limitDescription}, got ${requested}`,
        );
    };
    requireValueWithin(
      remaining > 0n ? remaining : 0n,
      "budget.spent",
      "the rest of the adapter's --budget",
    );
    const refuseUnsent = (reason: string) =>
      refuse(503, "funding.unsent", `nothing was paid: ${reason}`);
    const balanceBefore = await account
      .balance()
      .catch((error: unknown) => refuseUnsent(describeError(error)));
    if (stopSignal?.aborted) refuseUnsent("the adapter is stopping");
    requireValueWithin(balanceBefore, "account.poor", `the balance of ${account.address}`);
    remaining -= value;
    try {
      return await account.send(purpose, outgoing);
    } catch (error) {
      // The adapter itself has refused the transaction before sending it.
      if (error instanceof RefusedError) remaining += value;
      const { cause, message } = error as Error;
      if (!(cause instanceof RpcRefusal) || cause.revertData === null) throw error;
      // The simulated call reverted, so nothing was sent.
      remaining += value;
      return refuse(400, "funding.refused", `${message}; amounts are in wei, times in seconds`);
    } finally {
      const gasCost = balanceBefore - value - (await account.balance().catch(() => balanceBefore));
      if (gasCost > 0n) remaining -= gasCost;
    }
  }

  return {
    ...account,
    send(purpose, outgoing) {
      const mined = queue.then(() => send(purpose, outgoing));
      queue = mined.catch(() => undefined);
      return mined;
    },
  };
}
