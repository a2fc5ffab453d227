/** Limits what an account spends. */
import * as Value from "ox/Value";
import { RefusedError } from "../../../../node/client/errors.ts";
import { RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../../lib/failure.ts";
import type { Account, MinedTransaction, OutgoingTransaction } from "../../jobs/account.ts";
import { refuse } from "./fields.ts";

/** A transaction that a client asked for. Its gas counts against the budget even if it has no value. */
export type ChargedTransaction = OutgoingTransaction & {
  readonly cost?: {
    /** The tokens that it moves, in their smallest unit. The token has no price, so one token counts as one coin. */
    readonly tokens: bigint;
    /**
     * An approval needs room for its tokens in the budget, but only the transaction that moves them uses it up. That
     * transaction is not refused for the gas of its approval, which would then have been paid for nothing.
     */
    readonly isApproval?: boolean;
  };
};

/**
 * Transactions are sent one at a time, so that no two use the same nonce or the same remaining budget. Transactions
 * with neither a value nor a cost collect earnings, and do not count against the budget. If it is unknown whether a
 * transaction was mined, it counts as spent.
 *
 * @param budget in wei
 * @param stopSignal once it is aborted, transactions that count against the budget are refused
 */
export function withBudget(account: Account, budget: bigint, stopSignal?: AbortSignal): Account {
  let remaining = budget;
  let lastApprovalGas = 0n;
  let queue: Promise<unknown> = Promise.resolve();

  async function send(purpose: string, outgoing: ChargedTransaction): Promise<MinedTransaction> {
    const { value = 0n, cost } = outgoing;
    if (value === 0n && cost === undefined) return await account.send(purpose, outgoing);
    const needed = value + (cost?.tokens ?? 0n);
    const charged = cost?.isApproval === true ? value : needed;
    const rest = "the rest of the adapter's --budget";
    const movesTokens = charged > value;
    const available = movesTokens ? remaining + lastApprovalGas : remaining;
    requireWithin(needed, available > 0n ? available : 0n, "budget.spent", rest);
    if (available <= 0n) {
      const detail = `cannot ${purpose}: nothing is left for gas. Start the adapter with a larger --budget`;
      refuse(402, "budget.spent", detail);
    }
    const refuseUnsent = (reason: string) =>
      refuse(503, "funding.unsent", `nothing was paid: ${reason}`);
    const balanceBefore = await account
      .balance()
      .catch((error: unknown) => refuseUnsent(describeError(error)));
    if (stopSignal?.aborted) refuseUnsent("the adapter is stopping");
    requireWithin(value, balanceBefore, "account.poor", `the balance of ${account.address}`);
    remaining -= charged;
    let isUnsent = false;
    try {
      return await account.send(purpose, outgoing);
    } catch (error) {
      const { cause, message } = error as Error;
      const hasReverted = cause instanceof RpcRefusal && cause.revertData !== null;
      // Nothing was sent if the simulated call reverted, or if the adapter itself refused the transaction.
      isUnsent = hasReverted || error instanceof RefusedError;
      if (isUnsent) remaining += charged;
      if (!hasReverted) throw error;
      return refuse(400, "funding.refused", `${message}; amounts are in wei, times in seconds`);
    } finally {
      // If nothing was sent, a lower balance is due to some other transaction of the account.
      const balance = isUnsent ? balanceBefore : await account.balance().catch(() => balanceBefore);
      const gasCost = balanceBefore - value - balance;
      if (gasCost > 0n) remaining -= gasCost;
      if (cost?.isApproval === true) lastApprovalGas = gasCost > 0n ? gasCost : 0n;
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

function requireWithin(
  amount: bigint,
  limit: bigint,
  code: string,
  limitDescription: string,
): void {
  if (amount <= limit) return;
  const [requested, available] = [amount, limit].map((wei) => Value.formatEther(wei));
  refuse(402, code, `expected at most ${available} coins, ${limitDescription}, got ${requested}`);
}
