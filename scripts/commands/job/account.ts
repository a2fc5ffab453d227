/** An account that pays and is paid on the cluster's chain. */
import { setTimeout as pause } from "node:timers/promises";
import * as Hex from "ox/Hex";
import { jobBookAbi } from "../../../node/src/chain/abi/jobBook.abi.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../node/src/chain/errors.ts";
import { signTransaction } from "../../../node/src/chain/signed/envelope.ts";
import { feeKeeper } from "../../../node/src/chain/wallet/fees.ts";
import { walletOf } from "../../../node/src/tee/own/wallet.ts";
import { reasonOf } from "../../lib/failure.ts";
import { openOutbox } from "../../testbed/chain/outbox.ts";

type HexText = `0x${string}`;
export type Outgoing = { readonly to: string; readonly data: HexText; readonly value?: bigint };
export type Mined = {
  readonly logs: readonly { readonly topics: readonly HexText[]; readonly data: HexText }[];
};

export type Account = {
  /** Lower-case 0x-hex. */
  readonly address: string;
  /** In wei. */
  balance(): Promise<bigint>;
  /** Resolves once it is mined. @throws Error with the contract's reason to refuse */
  send(purpose: string, outgoing: Outgoing): Promise<Mined>;
};

const refusals = jobBookAbi.filter((item) => item.type === "error");
const minedMsMax = 120_000;
const pollMs = 200;
const trialWei = 10n ** 19n;

export function accountOf(privateKey: string, rpc: Endpoint): Account {
  const wallet = walletOf(Buffer.from(privateKey.slice(2), "hex"));
  const { address } = wallet;
  const number = async (method: string, params: readonly unknown[]) =>
    BigInt((await rpc.call(method, params)) as string);
  const fees = feeKeeper([rpc], 1);
  return {
    address,
    balance: () => number("eth_getBalance", [address, "latest"]),
    async send(purpose, { to, data, value = 0n }) {
      const transaction = { from: address, to, data, value: Hex.fromNumber(value) };
      const gas = await number("eth_estimateGas", [transaction]).catch((error: unknown) => {
        const reverted = error instanceof RpcRefusal ? error.revertData : null;
        const reason = reverted === null ? reasonOf(error) : revertText(reverted, refusals);
        throw new Error(`cannot ${purpose}: ${reason}`, { cause: error });
      });
      const { raw, hash } = signTransaction(wallet, {
        chainId: Number(await number("eth_chainId", [])),
        to: to as HexText,
        data,
        value,
        gas: (gas * 5n) / 4n,
        nonce: Number(await number("eth_getTransactionCount", [address, "pending"])),
        fees: await fees(),
      });
      await rpc.call("eth_sendRawTransaction", [raw]);
      return await minedOf(rpc, purpose, hash);
    },
  };
}

async function minedOf(rpc: Endpoint, purpose: string, hash: string): Promise<Mined> {
  const endMs = Date.now() + minedMsMax;
  while (Date.now() < endMs) {
    const receipt = (await rpc.call("eth_getTransactionReceipt", [hash])) as
      | (Mined & { readonly status: string })
      | null;
    if (receipt?.status === "0x1") return receipt;
    if (receipt !== null) throw new Error(`cannot ${purpose}: ${hash} was mined, and reverted`);
    await pause(pollMs);
  }
  throw new Error(`cannot say whether it came to ${purpose}: ${hash} is not mined yet`);
}

/** Gives the account coins on a development chain, where everybody has enough to try things out. */
export async function endow(
  { address }: Pick<Account, "address">,
  rpc: Endpoint,
): Promise<boolean> {
  if (BigInt((await rpc.call("eth_getBalance", [address, "latest"])) as string) > 0n) return false;
  const rich = (await rpc.call("eth_accounts", []).catch(() => [])) as readonly string[];
  if (rich.length === 0) return false;
  const outbox = await openOutbox(rpc);
  await outbox.send("fill the account up", { to: address, value: trialWei });
  await outbox.settled(minedMsMax);
  return true;
}
