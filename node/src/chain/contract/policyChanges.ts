/**
 * Detects changes of the contract's admission rules from its events: a hint that usually costs one call.
 */
import * as AbiEvent from "ox/AbiEvent";
import { z } from "zod";
import { type BlockRange, createLogRanges, isTooLarge } from "../../runtime/contract/logRanges.ts";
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
  "KmsRootAdded",
  "KmsRootRemoved",
  "AppIdSet",
  "AppEpochsSet",
] as const;
/** Beyond this many requests to one endpoint, it is cheaper to verify all boots again than to search on. */
const requestsMax = 12;

/**
 * Returns a function that reports a change if any endpoint reports one in blocks `from` to `to`, both included. If an
 * endpoint invents a change, the node only verifies once more. If it hides a change, the next regular check notices it.
 *
 * The returned function throws ChainError: chain.tooLarge if the search would take too many requests, because the
 * endpoints limit the range; chain.unreachable when no endpoint responds.
 */
export function createPolicyChangeCheck(
  endpoints: readonly Endpoint[],
  contract: string,
): (from: bigint, to: bigint) => Promise<boolean> {
  const topics = [
    events.map((name) => AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, name))),
  ];
  const searches = endpoints.map((endpoint) =>
    createSearch(endpoint, { address: contract, topics }),
  );
  return async (from, to) => {
    const results = await Promise.allSettled(searches.map((search) => search({ from, to })));
    const succeeded = results.flatMap((result) =>
      result.status === "fulfilled" ? [result.value] : [],
    );
    const failed = results.flatMap((result) =>
      result.status === "rejected" ? [result.reason] : [],
    );
    if (succeeded.length === 0) throw failed.find(isTooLarge) ?? failed[0];
    return succeeded.includes(true);
  };
}

/** Returns a function that checks whether a span of blocks has a log that matches the filter. */
function createSearch(endpoint: Endpoint, filter: object): (span: BlockRange) => Promise<boolean> {
  const ranges = createLogRanges();

  async function hasLogs(from: bigint, to: bigint): Promise<boolean> {
    const range = { fromBlock: toBlockTag(from), toBlock: toBlockTag(to) };
    const response = await endpoint
      .call("eth_getLogs", [{ ...filter, ...range }])
      .catch((error) => {
        if (!(error instanceof RpcRefusal)) throw error;
        const reason = `eth_getLogs was refused: ${error.message}`;
        const code =
          error.kind === "tooLarge" && from < to ? "chain.tooLarge" : "chain.unreachable";
        throw new ChainError({ code, reason }, reason, { cause: error });
      });
    return parseResult(z.array(z.unknown()), response, "eth_getLogs").length > 0;
  }

  function requireFewRequests(span: BlockRange): void {
    if (ranges.countRequests(span) <= requestsMax) return;
    const reason = `${endpoint.name} needs more than ${requestsMax} requests for blocks ${span.from} to ${span.to}`;
    throw new ChainError({ code: "chain.tooLarge", reason }, reason);
  }

  return async (span) => {
    requireFewRequests(span);
    for await (const { from, result } of ranges.read(span, hasLogs)) {
      if (result) return true;
      requireFewRequests({ from: span.from, to: from - 1n });
    }
    return false;
  };
}
