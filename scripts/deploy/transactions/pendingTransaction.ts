/**
 * Deals with a transaction that the account has pending when a command starts, as after a run that was killed. The
 * command's first transaction takes the same nonce, so the chain never executes both.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { lagRetryDelaysMs } from "../../../node/src/chain/endpoints/retries.ts";
import {
  type Endpoint,
  hexCount,
  hexPrice,
  hexText,
  hexWei,
} from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import type { Attempt, Delivery } from "../../lib/deliverTransaction.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Step } from "../plan/planTypes.ts";
import { confirm } from "./confirm.ts";

const transactionSchema = z.object({
  hash: hexText,
  from: hexText,
  nonce: hexCount,
  to: hexText.nullish(),
  input: hexText,
  value: hexWei,
  maxFeePerGas: hexPrice,
  maxPriorityFeePerGas: hexPrice,
});

type PendingTransaction = {
  readonly description: string;
  /** null if the endpoint does not show it. */
  readonly shown: z.infer<typeof transactionSchema> | null;
};

/**
 * @returns the first nonce that is not mined, and the pending transaction that has it
 * @throws Error if several are pending, which no command leaves behind
 */
export async function readNonce(
  rpc: Endpoint,
  address: Address,
): Promise<{ readonly nonce: number; readonly pending: PendingTransaction | null }> {
  const { getTransactionCount } = createViemActions(rpc);
  const pendingCount = await getTransactionCount({ address, blockTag: "pending" });
  let nonce = await getTransactionCount({ address });
  // The transaction may be mined already, in a block that only some of the endpoint's machines have.
  for (const ms of lagRetryDelaysMs) {
    if (pendingCount <= nonce) break;
    await pause(ms);
    nonce = await getTransactionCount({ address });
  }
  if (pendingCount <= nonce) return { nonce, pending: null };
  if (pendingCount > nonce + 1) {
    throw new Error(
      `${address} has pending transactions of another program, with nonces ${nonce} to ${pendingCount - 1}: run this again once they are mined`,
    );
  }
  const shown = await findPending(rpc, address, nonce);
  const description = `${address} has a pending transaction, with nonce ${nonce} (${shown?.hash ?? `${rpc.name} does not show it`})`;
  return { nonce, pending: { description, shown } };
}

/**
 * Follows the pending transaction if it is this step. Any other may come from the user's wallet, so it is replaced only
 * if the user agrees, even with `--yes`.
 *
 * @throws Error if it must stay
 */
export async function takeOver(
  { description, shown }: PendingTransaction,
  step: Step,
): Promise<Pick<Delivery, "earlier" | "replaces">> {
  const isSameCall =
    shown?.to?.toLowerCase() === step.to.toLowerCase() &&
    shown.input.toLowerCase() === step.data.toLowerCase();
  // The funds for a wallet depend on the gas price, so they differ from run to run.
  if (isSameCall)
    return BigInt(shown.value) === step.value ? { earlier: toAttempt(shown) } : { replaces: true };
  const question = `${description}. Cancel it, and ${step.what} in its place?`;
  if (process.stdin.isTTY && (await confirm(question))) return { replaces: true };
  throw new Error(
    `${description}, which may be another program's: run this again once it is mined, or agree on a terminal to replace it`,
  );
}

function toAttempt(shown: z.infer<typeof transactionSchema>): Attempt {
  const bid = {
    maxFeePerGas: BigInt(shown.maxFeePerGas),
    maxPriorityFeePerGas: BigInt(shown.maxPriorityFeePerGas),
  };
  return { hash: shown.hash as Hex.Hex, bid };
}

/** No standard method finds a transaction by its nonce. This tries reth's, geth's, and the pending block. */
async function findPending(rpc: Endpoint, address: Address, nonce: number) {
  const query = (method: string, ...params: readonly unknown[]) =>
    rpc.call(method, params).catch(() => null);
  const lookups = [
    () => query("eth_getTransactionBySenderAndNonce", address, Hex.fromNumber(nonce)),
    async () => Object(await query("txpool_contentFrom", address)).pending?.[nonce],
    async () => Object(await query("eth_getBlockByNumber", "pending", true)).transactions,
  ];
  for (const lookUp of lookups) {
    for (const candidate of [await lookUp()].flat()) {
      const { data } = transactionSchema.safeParse(candidate);
      if (data?.from.toLowerCase() === address && Number(data.nonce) === nonce) return data;
    }
  }
  return null;
}
