/** Finds the wallet of a member that the contract has removed. The contract's views do not list such members. */

import * as AbiEvent from "ox/AbiEvent";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../../node/src/chain/contract/recoveries.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { membershipReader } from "../../contracts/membership.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { createViemActions } from "../../lib/viem.ts";

/** Each token takes one request, so only the newest ones are searched by name. */
const searchedTokensMax = 256n;
const registeredEvent = AbiEvent.fromAbi(membershipAbi, "NodeRegistered");

/**
 * @param text a wallet address, a token's name, or `token-ID`
 * @returns that wallet, or the token's last former one; null if no such wallet has registered
 * @throws ChainError, RpcRefusal
 */
export async function findFormerWallet(
  rpc: Endpoint,
  contract: Address,
  text: string,
): Promise<Address | null> {
  // The members from before a recovery have another log, and their void tokens keep their names.
  const lastVoidId = BigInt((await readRecoveries(rpc, contract)).at(-1)?.lastTokenId ?? 0);
  if (/^0x[0-9a-f]{40}$/i.test(text)) {
    const wallet = text.toLowerCase() as Address;
    // It may have registered again, and wait to be admitted.
    return (await readNode(rpc, contract, wallet)).tokenId <= lastVoidId ? null : wallet;
  }
  const reader = membershipReader(rpc, contract);
  const [tokenCount, { members, pending }] = [await reader.tokenCount(), await reader.membership()];
  const isRegistered = (wallet: Address) =>
    [...members, ...pending].some((node) => node.wallet === wallet);
  for await (const tokenId of findTokens(rpc, contract, text.toLowerCase(), tokenCount)) {
    if (tokenId <= lastVoidId) break;
    const assigned = (await reader.token(tokenId)).wallet as Address;
    // The token may have been assigned to a successor since. Then only the logs have its former wallet.
    for (const wallet of [...(await readRegistrations(rpc, contract, tokenId)), assigned]) {
      if (!isRegistered(wallet) && (await readNode(rpc, contract, wallet)).tokenId === tokenId)
        return wallet;
    }
  }
  return null;
}

/** Yields the ids of the tokens with that name, newest first. */
async function* findTokens(
  rpc: Endpoint,
  contract: Address,
  name: string,
  tokenCount: bigint,
): AsyncGenerator<bigint> {
  const [, digits] = /^token-([1-9]\d*)$/.exec(name) ?? [];
  if (digits !== undefined) {
    if (BigInt(digits) <= tokenCount) yield BigInt(digits);
    return;
  }
  const read = { address: contract, abi: membershipAbi, functionName: "tokenOf" } as const;
  for (let id = tokenCount; id > 0n && id > tokenCount - searchedTokensMax; id -= 1n) {
    const token = await createViemActions(rpc).readContract({ ...read, args: [id] });
    if (name !== "" && printable(token.name.trim()).toLowerCase() === name) yield id;
  }
}

/** @returns the wallets that have registered with the token, newest first; none if the endpoint limits the search */
async function readRegistrations(
  rpc: Endpoint,
  contract: Address,
  tokenId: bigint,
): Promise<readonly Address[]> {
  const filter = { address: contract, event: registeredEvent, args: { tokenId }, fromBlock: 0n };
  const logs = await createViemActions(rpc)
    .getLogs({ ...filter, strict: true })
    .catch(() => []);
  return logs.map(({ args }) => args.wallet.toLowerCase() as Address).toReversed();
}

function readNode(
  rpc: Endpoint,
  contract: Address,
  wallet: Address,
): Promise<{ readonly tokenId: bigint }> {
  const read = { address: contract, abi: membershipAbi, functionName: "nodeOf" } as const;
  return createViemActions(rpc).readContract({ ...read, args: [wallet] });
}
