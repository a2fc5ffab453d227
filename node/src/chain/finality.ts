/** How deep a block must be until the chain is not expected to drop it. */
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { decodeResult } from "../lib/abiDecoding.ts";
import { membershipAbi } from "./abi/membership.abi.ts";
import { readNewestBlock, toBlockTag } from "./contract/contractReader.ts";
import { createViewCalls } from "./contract/viewCalls.ts";
import { readWithQuorum } from "./endpoints/quorumRead.ts";
import { type Endpoint, hexCount, parseResult, RpcRefusal } from "./endpoints/rpc.ts";
import { ChainError } from "./errors.ts";

/** The default of anvil and Hardhat. */
export const developmentChainId = 31_337;
/** Base, OP Mainnet and Arbitrum One, each with its testnet. One party orders their blocks, so none are dropped in normal operation. */
const sequencedChainIds = [8453, 84_532, 10, 11_155_420, 42_161, 421_614, developmentChainId];
/** For endpoints that do not report finality. Ethereum's takes 64 to 95 blocks. */
const assumedFinalDepth = 128;

const headerSchema = z.object({ number: hexCount }).nullable();
const latestAnchor = AbiFunction.fromAbi(membershipAbi, "latestAnchor");

export async function readFinalBlockNumber(endpoint: Endpoint): Promise<number> {
  const method = "eth_getBlockByNumber";
  const response = await endpoint.call(method, ["finalized", false]).catch((error: unknown) => {
    if (error instanceof RpcRefusal && error.kind !== "busy") return null;
    throw error;
  });
  const header = parseResult(headerSchema, response, method);
  if (header !== null) return Number(header.number);
  return Number((await readNewestBlock(endpoint)).number) - assumedFinalDepth;
}

type AnchorSource = {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly contract: string;
  readonly chainId: number;
};

/**
 * Ethereum replaces its newest block now and then, and a caller cannot wait for finality. So on a chain without a sequencer, an
 * anchor counts once another block is built on it.
 */
export async function readSettledAnchorIndex(source: AnchorSource): Promise<number> {
  if (sequencedChainIds.includes(source.chainId)) return Number.POSITIVE_INFINITY;
  return await readWithQuorum(source.endpoints, source.quorum, {
    async query(endpoint) {
      const { callAt, decodeOrThrow } = createViewCalls(endpoint, source.contract);
      const parent = toBlockTag((await readNewestBlock(endpoint)).number - 1n);
      const data = await callAt(latestAnchor, [], parent);
      return decodeOrThrow(() => Number(decodeResult(latestAnchor, data).index));
    },
    toKey: String,
  }).catch((error: unknown) => {
    // Honest endpoints may be a block apart.
    if (error instanceof ChainError && error.fault.code === "chain.disputed") return 0;
    throw error;
  });
}
