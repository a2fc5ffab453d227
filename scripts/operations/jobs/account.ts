/** An account that pays and is paid on the cluster's chain. */
import { jobBookAbi } from "../../../node/src/chain/abi/jobBook.abi.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../node/src/chain/errors.ts";
import { signerAddress } from "../../../node/src/services/signed.ts";
import { describeError } from "../../lib/failure.ts";
import { addGasMargin } from "../../lib/gasLimit.ts";
import { createViemActions, waitForReceipt } from "../../lib/viem.ts";

type HexText = `0x${string}`;
export type OutgoingTransaction = {
  readonly to: string;
  readonly data: HexText;
  readonly value?: bigint;
};
export type MinedTransaction = {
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

export function createAccount(privateKey: string, rpc: Endpoint): Account {
  const address = signerAddress(privateKey) as HexText;
  const viem = createViemActions(rpc);
  return {
    address,
    balance: () => viem.getBalance({ address }),
    async send(purpose, { to, data, value = 0n }) {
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
      const hash = await viem.sendTransaction({
        ...call,
        account: privateKeyToAccount(privateKey as HexText),
        chain: null,
        gas: addGasMargin(gas),
        // Twice the current gas price, so that a rising price does not delay the transaction.
        maxFeePerGas: 2n * (await viem.getGasPrice()),
      });
      return await waitUntilMined(rpc, purpose, hash);
    },
  };
}

async function waitUntilMined(
  rpc: Endpoint,
  purpose: string,
  hash: HexText,
): Promise<MinedTransaction> {
  const receipt = await waitForReceipt(rpc, hash, miningTimeoutMs);
  if (receipt?.status === "success") return receipt;
  if (receipt !== null) throw new Error(`cannot ${purpose}: ${hash} was mined, and reverted`);
  throw new Error(`the transaction to ${purpose} has no result yet: ${hash} is not mined yet`);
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
    await waitUntilMined(rpc, "fund the account", await viem.sendTransaction(fundingTransfer));
  } catch (error) {
    // The transfer may have succeeded even though its response was lost.
    if ((await viem.getBalance({ address })) === 0n) throw error;
  }
  return true;
}
