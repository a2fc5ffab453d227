/**
 * Detects changes of the contract's admission rules from its events: a hint that costs one call.
 */
import * as AbiEvent from "ox/AbiEvent";
import { z } from "zod";
import { membershipAbi } from "../abi/membership.abi.ts";
import { type Endpoint, parseResult, RpcRefusal } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import { toBlockTag } from "./contractReader.ts";

/** Events for everything that `readAdmission` reads. */
const events = [
  "ComposeHashAdded",
  "ComposeHashRemoved",
  "DeviceAdded",
  "DeviceRemoved",
  "OsImageHashAdded",
  "OsImageHashRemoved",
  "AllowAnyDeviceSet",
  "RequireTcbUpToDateSet",
  "KmsRootSet",
  "AppIdSet",
] as const;

/**
 * Returns a function that reports a change if any endpoint reports one in blocks `from` to `to`, both included. If an
 * endpoint invents a change, the node only verifies once more. If it hides a change, the next regular check notices it.
 *
 * The returned function throws ChainError chain.unreachable when no endpoint responds.
 */
export function createPolicyChangeCheck(
  endpoints: readonly Endpoint[],
  contract: string,
): (from: bigint, to: bigint) => Promise<boolean> {
  const topics = [
    events.map((name) => AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, name))),
  ];
  return async (from, to) => {
    const filter = {
      address: contract,
      topics,
      fromBlock: toBlockTag(from),
      toBlock: toBlockTag(to),
    };
    const results = await Promise.allSettled(
      endpoints.map(async (endpoint) => {
        const response = await endpoint.call("eth_getLogs", [filter]);
        return parseResult(z.array(z.unknown()), response, "eth_getLogs").length > 0;
      }),
    );
    const succeeded = results.flatMap((result) =>
      result.status === "fulfilled" ? [result.value] : [],
    );
    const failed = results.flatMap((result) =>
      result.status === "rejected" ? [result.reason] : [],
    );
    if (succeeded.length === 0) throw toChainError(failed[0]);
    return succeeded.includes(true);
  };
}

function toChainError(reason: unknown): unknown {
  if (!(reason instanceof RpcRefusal)) return reason;
  const text = `eth_getLogs was refused: ${reason.message}`;
  return new ChainError({ code: "chain.unreachable", reason: text }, text, { cause: reason });
}
