/** Read-only calls of contracts other than the cluster's, such as wallets. */
import type { CallContract } from "../../lib/walletSignature.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { classifyError, type Endpoint } from "../endpoints/rpc.ts";

/**
 * Gas limit of a call. It is needed because an unauthenticated client chooses the contract, and endpoints charge for
 * executing it.
 */
const gasMax = 2_000_000;

/** The calls reject with ChainError, if fewer than `quorum` endpoints give the same response. */
export function createContractCaller(endpoints: readonly Endpoint[], quorum: number): CallContract {
  return (to, data) =>
    readWithQuorum(endpoints, quorum, {
      query: (endpoint) =>
        endpoint
          .call("eth_call", [{ to, data, gas: `0x${gasMax.toString(16)}` }, "latest"])
          .then(String, (error: unknown) => {
            if (classifyError(error) === "answer") return null;
            throw error;
          }),
      toKey: String,
    });
}
