/** Read-only calls of contracts other than the cluster's, such as wallets. */
import type { CallContract } from "../../walletSignature.ts";
import { agree } from "../endpoints/agree.ts";
import { type Endpoint, kindOf } from "../endpoints/rpc.ts";

/** A stranger chooses the contract, and endpoints charge for its work. */
const gasMax = 2_000_000;

/** The calls throw by their promise: ChainError, if fewer than `quorum` endpoints give the same answer. */
export function contractCaller(endpoints: readonly Endpoint[], quorum: number): CallContract {
  return (to, data) =>
    agree(endpoints, quorum, {
      ask: (endpoint) =>
        endpoint
          .call("eth_call", [{ to, data, gas: `0x${gasMax.toString(16)}` }, "latest"])
          .then(String, (error: unknown) => {
            if (kindOf(error) === "answer") return null;
            throw error;
          }),
      keyOf: String,
    });
}
