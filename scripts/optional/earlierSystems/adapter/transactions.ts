/** Lets the adapter record a transaction before it is sent, and find out later what became of it. */

import type { Hex } from "ox/Hex";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { classifyRejection } from "../../../lib/sendOnce.ts";
import { createViemActions, waitForReceipt } from "../../../lib/viem.ts";
import {
  type Account,
  createAccount,
  type MinedTransaction,
  type SignedTransaction,
} from "../../jobs/account.ts";
import { refuse } from "./fields.ts";

/** An account that refuses a payment as unsent if another program has taken its nonce. */
export function createRecordingAccount(privateKey: string, rpc: Endpoint): Account {
  const account = createAccount(privateKey, rpc);
  return {
    ...account,
    async send(purpose, outgoing) {
      let signed: SignedTransaction | undefined;
      async function beforeSend(attempt: SignedTransaction): Promise<void> {
        await outgoing.beforeSend?.(attempt);
        signed = attempt;
      }
      try {
        return await account.send(purpose, { ...outgoing, beforeSend });
      } catch (error) {
        if (signed !== undefined && (await hasLostNonce(rpc, account.address, signed, error)))
          refuseSharedKey(purpose);
        throw error;
      }
    },
  };
}

export function refuseSharedKey(purpose: string): never {
  const reason = "another program used the adapter's key at the same time; repeat the request";
  return refuse(503, "funding.unsent", `nothing was paid: cannot ${purpose}: ${reason}`);
}

/** Whether the endpoint has refused a transaction because another one has its nonce. */
async function hasLostNonce(
  rpc: Endpoint,
  address: string,
  signed: SignedTransaction,
  error: unknown,
): Promise<boolean> {
  const rejection = classifyRejection(error);
  if (rejection !== "nonceUsed" && rejection !== "noncePending") return false;
  // A transaction that is sent twice is refused in the same words.
  const outcome = await findOutcome(rpc, address, signed).catch(() => null);
  return outcome?.kind === "failed" || outcome?.kind === "unknown";
}

export type Outcome =
  | { readonly kind: "mined"; readonly receipt: MinedTransaction }
  /** It reverted, or another transaction has used its nonce. */
  | { readonly kind: "failed" }
  /** The endpoint has it, and may mine it. */
  | { readonly kind: "pending" }
  /** The endpoint does not have it, but another one might, and its nonce is still unused. */
  | { readonly kind: "unknown" };

/** An endpoint may consist of several machines, one of which reports a nonce before another has the receipt. */
const receiptLagMs = 2_000;

/** @throws if the chain cannot be reached */
export async function findOutcome(
  rpc: Endpoint,
  address: string,
  signed: SignedTransaction,
): Promise<Outcome> {
  const [viem, hash] = [createViemActions(rpc), signed.hash as Hex];
  // The nonce is read first. Otherwise a transaction that is mined between the two reads would seem to have failed.
  const isNonceUsed = (await viem.getTransactionCount({ address: address as Hex })) > signed.nonce;
  const receipt = await waitForReceipt(rpc, hash, isNonceUsed ? receiptLagMs : 0);
  if (receipt !== null)
    return receipt.status === "success" ? { kind: "mined", receipt } : { kind: "failed" };
  // `waitForReceipt` also returns null after errors. This call throws them.
  const isKnown = (await rpc.call("eth_getTransactionByHash", [hash])) !== null;
  if (isKnown) return { kind: "pending" };
  return { kind: isNonceUsed ? "failed" : "unknown" };
}
