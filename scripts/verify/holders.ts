/** Reads who holds the members' tokens, with the roster's evidence: at its block, and with all endpoints in agreement. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import { readWithQuorum } from "../../node/src/chain/endpoints/quorumRead.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../node/src/lib/abiDecoding.ts";
import { type Holders, summarizeHolders } from "../../node/src/runtime/contract/holders.ts";
import { describeError } from "../lib/failure.ts";
import type { Unknown } from "./audit/facts.ts";
import type { ClusterOnChain } from "./contract.ts";

const ownerOf = AbiFunction.fromAbi(membershipAbi, "ownerOf");

export function readHolders(
  endpoints: readonly Endpoint[],
  { contract, members, block }: ClusterOnChain,
  getName: (wallet: string) => string,
): Promise<Holders | Unknown> {
  function query(endpoint: Endpoint) {
    const { callAt, decodeOrThrow } = createViewCalls(endpoint, contract);
    const tokens = members.map(async ({ id, tokenId }) => {
      const data = await callAt(ownerOf, [tokenId], { blockHash: block.hash });
      const holder = decodeOrThrow(() => decodeResult(ownerOf, data)).toLowerCase();
      return { name: getName(id), tokenId: tokenId.toString(), holder };
    });
    return Promise.all(tokens);
  }
  return readWithQuorum(endpoints, endpoints.length, { query, toKey: JSON.stringify }).then(
    summarizeHolders,
    (error: unknown) => ({ unknown: describeError(error) }),
  );
}

/** The summary, and a line for each address if there are several. */
export function formatHolders(holders: Holders | Unknown): readonly string[] {
  if ("unknown" in holders) return [`unknown: ${holders.unknown}`];
  if (holders.tokens.length === 0) return [];
  const lines = [...Map.groupBy(holders.tokens, ({ holder }) => holder)].map(
    ([holder, tokens]) =>
      `${holder} holds ${tokens.map(({ name, tokenId }) => `${name} (token ${tokenId})`).join(", ")}`,
  );
  return [holders.summary, ...(lines.length > 1 ? lines : [])];
}
