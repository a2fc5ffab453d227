/** Reads tokens with the names that the contract stores. A search of events could miss one, so decisions use these. */
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import { contractRevision } from "../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { createViemActions } from "../lib/viem.ts";
import { membershipReader, type Token } from "./membership.ts";

export type NamedToken = Token & {
  readonly name: string;
  /** Whether a node is registered with it. */
  readonly isInUse: boolean;
};

/** @returns all tokens that are not void, oldest first @throws Error if any of them cannot be read */
export async function readNamedTokens(
  rpc: Endpoint,
  contract: `0x${string}`,
): Promise<readonly NamedToken[]> {
  if ((await contractRevision(rpc, contract)) === 0) {
    throw new Error(
      "this contract stores no names of tokens, which other holders' seats need: expected a contract of revision 1 or later",
    );
  }
  const reader = membershipReader(rpc, contract);
  const lastVoidId = BigInt((await readRecoveries(rpc, contract)).at(-1)?.lastTokenId ?? 0);
  const lastId = await reader.tokenCount();
  const read = { address: contract, abi: membershipAbi, functionName: "tokenOf" } as const;
  const tokens: NamedToken[] = [];
  for (let id = lastVoidId + 1n; id <= lastId; id += 1n) {
    const { name, locked } = await createViemActions(rpc).readContract({ ...read, args: [id] });
    tokens.push({ ...(await reader.token(id)), name, isInUse: locked });
  }
  return tokens;
}
