/** An account that pays and is paid on the cluster's chain. */

import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../node/src/chain/errors.ts";
import { signerAddress } from "../../../node/src/services/signed.ts";
import { type Delivery, deliverTransaction, type Pace } from "../../lib/deliverTransaction.ts";
import { describeError } from "../../lib/failure.ts";
import { addGasMargin } from "../../lib/gasLimit.ts";
import { createViemActions, waitForReceipt } from "../../lib/viem.ts";
import { jobBookAbi } from "../contracts/jobBook.abi.ts";

type HexText = `0x${string}`;
export type OutgoingTransaction = {
  readonly to: string;
  readonly data: HexText;
  readonly value?: bigint;
  /**
   * Called for the signed transaction, and for each replacement. If it rejects, that one is not sent. For the first,
   * `send` then rejects with the same error.
   */
  readonly beforeSend?: (signed: SignedTransaction) => Promise<void>;
};
export type SignedTransaction = { readonly hash: string; readonly nonce: number };
export type MinedTransaction = {
  readonly transactionHash?: string;
  readonly logs: readonly { readonly topics: readonly HexText[]; readonly data: HexText }[];
};

export type Account = {
  /** Lower-case 0x-hex. */
  readonly address: string;
  /** In wei. */
  balance(): Promise<bigint>;
  /**
   * Resolves once the transaction is mined.
   * @throws Error with the contract's revert reason, or if `data` is for an address without a contract
   */
  send(purpose: string, outgoing: OutgoingTransaction): Promise<MinedTransaction>;
};

const jobBookErrors = jobBookAbi.filter((item) => item.type === "error");
const miningTimeoutMs = 120_000;
const developmentFundsWei = 10n ** 19n;

export function createAccount(
  privateKey: string,
  rpc: Endpoint,
  pace: Partial<Pace> = {},
): Account {
  const address = signerAddress(privateKey) as HexText;
  const viem = createViemActions(rpc);
  return {
    address,
    balance: () => viem.getBalance({ address }),
    async send(purpose, { to, data, value = 0n, beforeSend }) {
      const call = { to: to as HexText, data, value };
      // A call to an address without code would succeed, and its coins would be lost.
      if (data !== "0x" && (await viem.getCode({ address: call.to })) === undefined) {
        throw new Error(`cannot ${purpose}: there is no contract at ${to} on ${rpc.name}`);
      }
      const gas = await viem
        .estimateGas({ ...call, account: address, prepare: false })
        .catch((error: unknown) => {
          const revertData = error instanceof RpcRefusal ? error.revertData : null;
          const reason =
            revertData === null ? describeError(error) : revertText(revertData, jobBookErrors);
          throw new Error(`cannot ${purpose}: ${reason}`, { cause: error });
        });
      const { privateKeyToAccount } = await import("viem/accounts");
      const nonce = await viem.getTransactionCount({ address, blockTag: "pending" });
      return await deliver(rpc, {
        ...pace,
        account: privateKeyToAccount(privateKey as HexText),
        purpose,
        transaction: { ...call, gas: addGasMargin(gas), nonce },
        beforeSend: async (hash) => await beforeSend?.({ hash, nonce }),
      });
    },
  };
}

async function deliver(
  rpc: Endpoint,
  delivery: Omit<Delivery, "priceMax">,
): Promise<MinedTransaction> {
  // Twice the current gas price, so that a rising price does not delay the transaction.
  const priceMax = 2n * (await createViemActions(rpc).getGasPrice());
  const receipt = await deliverTransaction(rpc, {
    timeoutMs: miningTimeoutMs,
    priceMax,
    ...delivery,
  });
  if (receipt.status === "success") return receipt;
  throw new Error(`cannot ${delivery.purpose}: ${receipt.transactionHash} was mined, and reverted`);
}

/** On a development chain, funds an empty account with test ether. */
export async function fundOnDevelopmentChain(
  account: Pick<Account, "address">,
  rpc: Endpoint,
): Promise<boolean> {
  const address = account.address as HexText;
  const viem = createViemActions(rpc);
  if ((await viem.getBalance({ address })) > 0n) return false;
  const [unlockedAccount] = await viem.getAddresses().catch(() => []);
  if (unlockedAccount === undefined) return false;
  const fundingTransfer = {
    account: unlockedAccount,
    chain: null,
    to: address,
    value: developmentFundsWei,
  };
  try {
    // The chain chooses the nonce, because several commands may fund their accounts at once.
    const hash = await viem.sendTransaction(fundingTransfer);
    if ((await waitForReceipt(rpc, hash, miningTimeoutMs)) === null)
      throw new Error(`cannot fund the account: ${hash} is not mined: run this again`);
  } catch (error) {
    // The transfer may have succeeded even though its response was lost.
    if ((await viem.getBalance({ address })) === 0n) throw error;
  }
  return true;
}
