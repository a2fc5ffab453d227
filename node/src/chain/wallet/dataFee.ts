/**
 * A rollup of the OP Stack, such as Base, charges each transaction for its bytes on L1, on top of its gas. The sender's
 * balance must cover that fee too. Other rollups, such as Arbitrum, include it in their gas estimates.
 */
import * as AbiFunction from "ox/AbiFunction";
import { findMedian, type Sources } from "../endpoints/medianRead.ts";
import { classifyError, type Endpoint, hexPrice, parseResult } from "../endpoints/rpc.ts";

/** The data fee to budget for a transaction with that much calldata, in wei. */
export type DataFee = (dataBytes: number) => bigint;

export const noDataFee: DataFee = () => 0n;

/** `GasPriceOracle` has this address on every chain of the OP Stack. */
export const feeOracle = "0x420000000000000000000000000000000000000f";
const upperBoundFunction = AbiFunction.from(
  "function getL1FeeUpperBound(uint256 unsignedSize) view returns (uint256)",
);
/** The fee is almost proportional to the size, so one sample gives the price of a byte. */
const sampleBytes = 1_000n;
/** A transaction's other fields and its signature, rounded up. */
const envelopeBytes = 150n;
/** As with gas, a budget allows for twice the current price. */
const priceFactor = 2n;

/**
 * @returns `noDataFee` on a chain without that oracle
 * @throws ChainError chain.unreachable, RpcRefusal
 */
export async function fetchDataFee(endpoint: Pick<Endpoint, "call">): Promise<DataFee> {
  return toDataFee(await fetchSampleFee(endpoint));
}

/** With a false fee, one endpoint could make every payment look unaffordable. @see fetchDataFee */
export async function readMedianDataFee(sources: Sources): Promise<DataFee> {
  return toDataFee(await findMedian(sources, fetchSampleFee));
}

async function fetchSampleFee(endpoint: Pick<Endpoint, "call">): Promise<bigint> {
  const call = { to: feeOracle, data: AbiFunction.encodeData(upperBoundFunction, [sampleBytes]) };
  const response = await endpoint.call("eth_call", [call, "latest"]).catch((error: unknown) => {
    if (classifyError(error) === "answer") return "0x";
    throw error;
  });
  if (response === "0x") return 0n;
  return BigInt(parseResult(hexPrice, response, "eth_call of the fee oracle"));
}

function toDataFee(sampleFee: bigint): DataFee {
  if (sampleFee === 0n) return noDataFee;
  return (dataBytes) =>
    (priceFactor * sampleFee * (BigInt(dataBytes) + envelopeBytes)) / sampleBytes;
}
