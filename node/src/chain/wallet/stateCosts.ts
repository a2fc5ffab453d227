/**
 * Measures what new storage, code and accounts cost on a chain. The project's gas figures assume 22,100 gas for a new
 * storage slot and 200 for a byte of code, but EIP-8037 makes both several times more expensive.
 *
 * A transaction that can be simulated needs none of this. It is for budgets, and for transactions that cannot be
 * simulated yet. The costs are the differences between the chain's estimates for three tiny contracts.
 */
import { type Endpoint, hexCount, parseResult, RpcRefusal } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";

export type StateCosts = {
  /** How many times more a new storage slot costs than assumed, rounded up; at least 1. */
  readonly storageFactor: bigint;
  /** The same for a byte of code. */
  readonly codeFactor: bigint;
  /** Enough gas to send coins to an account that does not exist yet. */
  readonly transferGas: bigint;
};

export const assumedStateCosts: StateCosts = {
  storageFactor: 1n,
  codeFactor: 1n,
  transferGas: 21_000n,
};

/** Creation code, and the assumed gas for the state that it creates. */
const probes = {
  // STOP
  empty: { code: "0x00" },
  // SSTORE(n, 1) for n from 1 to 4
  storage: { code: "0x6001600155600160025560016003556001600455", gas: 4n * 22_100n },
  // RETURN(0, 1000)
  code: { code: "0x6103e86000f3", gas: 1_000n * 200n },
} as const;

/** An endpoint may report anything. This is about twice the largest factor of EIP-8037. */
const factorMax = 16n;
/** The gas to create an empty contract before EIP-8037. */
const emptyContractGas = 53_000n;

/** @returns null if the endpoint fails, or if the chain does not let everyone create contracts */
export async function measureStateCosts(
  endpoint: Pick<Endpoint, "call">,
): Promise<StateCosts | null> {
  try {
    return await compareEstimates(endpoint);
  } catch (error) {
    if (error instanceof ChainError || error instanceof RpcRefusal) return null;
    throw error;
  }
}

async function compareEstimates(endpoint: Pick<Endpoint, "call">): Promise<StateCosts> {
  async function estimate({ code }: { readonly code: string }): Promise<bigint> {
    const method = "eth_estimateGas";
    return BigInt(parseResult(hexCount, await endpoint.call(method, [{ data: code }]), method));
  }
  const [empty, storage, code] = await Promise.all([
    estimate(probes.empty),
    estimate(probes.storage),
    estimate(probes.code),
  ]);
  const accountFactor = toFactor(empty, emptyContractGas);
  return {
    storageFactor: toFactor(storage - empty, probes.storage.gas),
    codeFactor: toFactor(code - empty, probes.code.gas),
    // Creating a contract creates an account too, and costs more than a transfer.
    transferGas:
      accountFactor === 1n ? assumedStateCosts.transferGas : accountFactor * emptyContractGas,
  };
}

/** Rounds up, but ignores a tenth, because endpoints estimate a little too much. */
function toFactor(measuredGas: bigint, assumedGas: bigint): bigint {
  const factor = (measuredGas + (assumedGas * 9n) / 10n) / assumedGas;
  if (factor < 1n) return 1n;
  return factor > factorMax ? factorMax : factor;
}
