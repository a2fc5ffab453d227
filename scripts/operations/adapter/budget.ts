/** Limits what an account spends. */
import * as Value from "ox/Value";
import { RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../lib/failure.ts";
import type { Account, MinedTransaction, OutgoingTransaction } from "../jobs/account.ts";
import { refuse } from "./fields.ts";

/**
 * Transactions go one after another, so that two share neither a nonce nor the rest of the budget. Those without a value
 * collect earnings, and do not count. If it is unknown whether a transaction was mined, its value counts as spent.
 *
 * @param budget in wei
 * @param stopping from then on, transactions with a value are refused
 */
export function withBudget(account: Account, budget: bigint, stopping?: AbortSignal): Account {
  let remaining = budget;
  let queue: Promise<unknown> = Promise.resolve();

  async function send(purpose: string, outgoing: OutgoingTransaction): Promise<MinedTransaction> {
    const { value = 0n } = outgoing;
    if (value === 0n) return await account.send(purpose, outgoing);
    const requireWithin = (most: bigint, code: string, what: string) => {
      const [requested, available] = [value, most].map((wei) => Value.formatEther(wei));
      if (value > most)
        refuse(402, code, `expected at most ${available} coins, ${what}, got ${requested}`);
    };
    requireWithin(
      remaining > 0n ? remaining : 0n,
      "budget.spent",
      "the rest of the adapter's --budget",
    );
    const refuseUnsent = (why: string) => refuse(503, "funding.unsent", `nothing was paid: ${why}`);
    const before = await account
      .balance()
      .catch((error: unknown) => refuseUnsent(describeError(error)));
    if (stopping?.aborted) refuseUnsent("the adapter is stopping");
    requireWithin(before, "account.poor", `the balance of ${account.address}`);
    remaining -= value;
    try {
      return await account.send(purpose, outgoing);
    } catch (error) {
      const { cause, message } = error as Error;
      if (!(cause instanceof RpcRefusal) || cause.revertData === null) throw error;
      // The contract refused its simulation, so nothing was sent.
      remaining += value;
      return refuse(400, "funding.refused", `${message}; amounts are in wei, times in seconds`);
    } finally {
      const gas = before - value - (await account.balance().catch(() => before));
      if (gas > 0n) remaining -= gas;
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
