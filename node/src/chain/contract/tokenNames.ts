/**
 * Finds the names of tokens. Contracts before revision 1 have a name only in the event of the token's mint, which
 * may be millions of blocks old. The search uses the cheapest way that the endpoint allows:
 *
 * 1. One request for the logs of all blocks.
 * 2. The contract's `tokenOf`, for each name that is still missing.
 * 3. The newest blocks, because a token is usually minted just before it is used.
 * 4. A binary search for the block at which `totalMinted()` reached the token's id. This needs old state.
 * 5. If old state is pruned, one range after the other, backwards, up to a limit for the life of the process.
 *
 * Names are only shown to people, so the response of a single endpoint is enough.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { decodeParameters, decodeResult } from "../../lib/abiDecoding.ts";
import { isTooLarge, searchLogs } from "../../runtime/contract/logRanges.ts";
import type { FindTokenNames, TokenNameSearch } from "../../runtime/contract/nameLookup.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexCount, parseResult, RpcRefusal } from "../endpoints/rpc.ts";
import { toBlockTag } from "./contractReader.ts";
import { hexSchema } from "./viewCalls.ts";

export type SearchLimits = {
  /**
   * Pause before each request of steps 4 and 5, so that the search does not use up the rate limit that elections need.
   */
  readonly pauseMs: number;
  /** Maximum number of requests in step 5, for all searches together. */
  readonly scanRequestsMax: number;
};

const defaultLimits: SearchLimits = { pauseMs: 250, scanRequestsMax: 500 };
/** The most blocks that step 3 reads. */
const newestBlocksMax = 10_000n;
/** The contract's `NODE_NAME_BYTES_MAX`. */
const nameLengthMax = 64;

const mintedTopic = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "NodeAccessMinted"));
const tokenOfFunction = AbiFunction.fromAbi(membershipAbi, "tokenOf");
const totalMintedCalldata = AbiFunction.encodeData(
  AbiFunction.fromAbi(membershipAbi, "totalMinted"),
);
const logsSchema = z.array(
  z.object({
    topics: z.tuple([hexSchema, hexCount.transform(BigInt)]).rest(hexSchema),
    data: hexSchema,
  }),
);

type Search = TokenNameSearch & {
  readonly endpoints: Pick<Endpoints, "call">;
  readonly contract: string;
  readonly pauseMs: number;
  readonly missing: Set<bigint>;
};

/** The returned function throws ChainError or RpcRefusal if the endpoints do not return even the newest logs. */
export function createTokenNameFinder(
  endpoints: Pick<Endpoints, "call">,
  contract: string,
  { pauseMs, scanRequestsMax }: SearchLimits = defaultLimits,
): FindTokenNames {
  const budget = { requests: scanRequestsMax };
  return async (request) => {
    const search = { ...request, endpoints, contract, pauseMs, missing: new Set(request.tokenIds) };
    const hasReadAll = await succeeds(readMints(search, 0n, search.newestBlock));
    await succeeds(readStoredNames(search));
    if (hasReadAll || search.missing.size === 0) return;
    const rangeSize = await readNewestMints(search);
    for (const tokenId of search.missing) {
      const last = await locateMint(search, tokenId, rangeSize);
      if (last === null) return await scanBackwards(search, rangeSize, budget);
      await readMints(search, last - rangeSize + 1n, last);
    }
  };
}

/** @throws if the contract is older than revision 1 */
async function readStoredNames(search: Search): Promise<void> {
  for (const tokenId of search.missing) {
    search.signal.throwIfAborted();
    const call = { to: search.contract, data: AbiFunction.encodeData(tokenOfFunction, [tokenId]) };
    const response = await search.endpoints.call("eth_call", [call, "latest"]);
    const token = decodeResult(tokenOfFunction, parseResult(hexSchema, response, "eth_call"));
    search.onName(tokenId, token.name.slice(0, nameLengthMax));
    search.missing.delete(tokenId);
  }
}

/** Reads the blocks `from` to `to`, both included. */
async function readMints(search: Search, from: bigint, to: bigint): Promise<void> {
  const filter = {
    address: search.contract,
    topics: [mintedTopic],
    fromBlock: toBlockTag(from > 0n ? from : 0n),
    toBlock: toBlockTag(to),
  };
  const response = await search.endpoints.call("eth_getLogs", [filter]);
  for (const { topics, data } of parseResult(logsSchema, response, "eth_getLogs")) {
    const [name] = decodeParameters([{ type: "string" }], data);
    search.onName(topics[1], name.slice(0, nameLengthMax));
    search.missing.delete(topics[1]);
  }
}

/** @returns the largest size of a range that the endpoint accepts */
async function readNewestMints(search: Search): Promise<bigint> {
  const result = await searchLogs({
    fromBlock: 0n,
    toBlock: search.newestBlock,
    rangeBlocks: newestBlocksMax,
    requestsMax: Number.POSITIVE_INFINITY,
    // Commands pass a single endpoint, whose refusals are not converted.
    isRefusal: (error) =>
      isTooLarge(error) || (error instanceof RpcRefusal && error.kind === "tooLarge"),
    async read({ fromBlock, toBlock }) {
      search.signal.throwIfAborted();
      await readMints(search, fromBlock, toBlock);
      return { items: [], isLast: true };
    },
  });
  if (result.end === "refused") throw result.refusal;
  return result.rangeBlocks;
}

/** @returns the last block of a range that holds the mint; null if the endpoint lacks the state of old blocks */
async function locateMint(
  search: Search,
  tokenId: bigint,
  rangeSize: bigint,
): Promise<bigint | null> {
  // The token was minted after block `before`, and by block `last`.
  let [before, last] = [-1n, search.newestBlock];
  while (last - before > rangeSize) {
    await pause(search.pauseMs, undefined, { signal: search.signal });
    const middle = (before + last) / 2n;
    const count = await countMinted(search, middle).catch(() => null);
    if (count === null) return null;
    if (count >= tokenId) last = middle;
    else before = middle;
  }
  return last;
}

async function countMinted({ endpoints, contract }: Search, block: bigint): Promise<bigint> {
  const call = { to: contract, data: totalMintedCalldata };
  const response = await endpoints.call("eth_call", [call, toBlockTag(block)]);
  const word = parseResult(hexSchema, response, "eth_call");
  // The result is empty before the contract was deployed.
  return word === "0x" ? 0n : BigInt(word);
}

async function scanBackwards(
  search: Search,
  rangeSize: bigint,
  budget: { requests: number },
): Promise<void> {
  await searchLogs({
    fromBlock: 0n,
    toBlock: search.newestBlock - rangeSize,
    rangeBlocks: rangeSize,
    requestsMax: budget.requests,
    async read({ fromBlock, toBlock }) {
      // The endpoint has accepted this size, so a failed request is repeated.
      while (budget.requests > 0) {
        budget.requests -= 1;
        await pause(search.pauseMs, undefined, { signal: search.signal });
        if (await succeeds(readMints(search, fromBlock, toBlock))) break;
      }
      return { items: [], isLast: search.missing.size === 0 || budget.requests === 0 };
    },
  });
}

function succeeds(request: Promise<void>): Promise<boolean> {
  return request.then(
    () => true,
    () => false,
  );
}
