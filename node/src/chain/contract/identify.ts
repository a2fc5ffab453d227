/** Checks at start-up which chain the endpoints serve, and which version of the contract is deployed on it. */

import { retry } from "../../runtime/lib/retry.ts";
import type { Log } from "../../runtime/ports.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, hexCount, hexText, parseResult } from "../endpoints/rpc.ts";
import { ChainError, unreachable } from "../errors.ts";
import type { ContractReader } from "./contractReader.ts";
import { type ContractIdentity, identifyContract, wrongContract } from "./version.ts";

export type IdentifyOptions = {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly contract: string;
  readonly getReader: (endpoint: Endpoint) => ContractReader;
  readonly log: Log;
  readonly onWaiting?: ((reason: string) => void) | undefined;
  /** Called after each failed attempt. If it returns a result, the node goes on with that. */
  readonly identifyWithoutChain?: (() => Promise<IdentifiedChain | null>) | undefined;
  readonly signal?: AbortSignal | undefined;
};

export type IdentifiedChain = { readonly chainId: number; readonly contractVersion: number };

type ChainIdentity = { readonly chainId: number; readonly identified: ContractIdentity };

/**
 * Retries until a quorum of endpoints responds, finds code at the contract's address, and agrees.
 *
 * @throws ChainError chain.wrongContract; the signal's reason, once it is aborted
 */
export async function identifyChain(
  options: IdentifyOptions,
): Promise<IdentifiedChain & { readonly isAssumed: boolean }> {
  const { endpoints, quorum, contract, log, onWaiting, signal } = options;
  let lastReason = "";

  async function attempt(): Promise<ChainIdentity | IdentifiedChain> {
    try {
      return await readWithQuorum(endpoints, quorum, {
        query: (endpoint) => fetchIdentity(endpoint, options),
        toKey: ({ chainId, identified }) => `${chainId} ${Object.values(identified).join()}`,
      });
    } catch (error) {
      const assumed = error instanceof ChainError ? await options.identifyWithoutChain?.() : null;
      if (assumed == null) throw error;
      return assumed;
    }
  }

  const identity = await retry(attempt, {
    signal,
    isMetered: true,
    onFailure(error) {
      if (!(error instanceof ChainError)) throw error;
      onWaiting?.(error.message);
      if (error.message !== lastReason) log.warn({ fault: error.fault }, "waiting for the chain");
      lastReason = error.message;
    },
  });
  if (!("identified" in identity)) return { ...identity, isAssumed: true };
  const { chainId, identified } = identity;
  if ("version" in identified)
    return { chainId, contractVersion: identified.version, isAssumed: false };
  throw wrongContract(contract, `on chain ${chainId}, ${identified.problem}`);
}

async function fetchIdentity(
  endpoint: Endpoint,
  { contract, getReader }: IdentifyOptions,
): Promise<ChainIdentity> {
  // All requests leave at once. The failures of these two count only if the checks before them pass.
  const identifying = identifyContract(endpoint, contract);
  const reading = getReader(endpoint).snapshot();
  void Promise.allSettled([identifying, reading]);
  const [id, code] = await Promise.all([
    endpoint.call("eth_chainId", []),
    endpoint.call("eth_getCode", [contract, "latest"]),
  ]);
  const chainId = Number(parseResult(hexCount, id, "eth_chainId"));
  if (parseResult(hexText, code, "eth_getCode") === "0x") {
    // Endpoints that are still syncing give this response for every contract.
    const causes = "it is behind, or CONTRACT_ADDRESS is on another chain";
    throw unreachable(`${endpoint.name} has no code at ${contract} on chain ${chainId}: ${causes}`);
  }
  const identified = await identifying;
  // The node starts only once the contract's state can be read too.
  if ("version" in identified) await reading;
  return { chainId, identified };
}
