/** False responses about the contract and about transactions, which a faulty RPC endpoint returns to one node. */
import type { Abi } from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import {
  decodeCalls,
  decodeResults,
  encodeResults,
} from "../../../node/src/chain/endpoints/multicall.ts";
import { decodeResult } from "../../../node/src/lib/abiDecoding.ts";
import type { Lie } from "./rpcProxy.ts";

type Functions = Extract<(typeof membershipAbi)[number], { readonly type: "function" }>;
/** The decoded result of the function of that name. */
export type CallResult<Name extends Functions["name"]> = AbiFunction.decodeResult.ReturnType<
  Extract<Functions, { readonly name: Name }>
>;
type Cluster = CallResult<"cluster">;

export const lieNames = ["mandate", "leader", "successor", "roster"] as const;
export type LieName = (typeof lieNames)[number];

/** @param nth the index of the member that the false response is about */
export function createLie(name: LieName, nth: number): Lie {
  let falsified: Cluster | null = null;
  return falsifyResult("cluster", (truth) => {
    // Return the same false result for as long as the fault lasts.
    falsified ??= falsifyCluster(name, nth, truth);
    return falsified;
  });
}

export const revertReceipts: Lie = ({ method }, truth) =>
  method === "eth_getTransactionReceipt"
    ? truth.replace('"status":"0x1"', '"status":"0x0"')
    : truth;

function falsifyCluster(name: LieName, nth: number, truth: Cluster): Cluster {
  const { members } = truth;
  const targetMember = members[nth % members.length];
  if (targetMember === undefined) return truth;
  switch (name) {
    case "mandate":
      return { ...truth, mandate: truth.mandate + 7n };
    case "leader":
      return { ...truth, mandate: truth.mandate + 1n, leader: targetMember.slot };
    case "successor": {
      const nonLeaders = members.filter(({ slot }) => slot !== truth.leader);
      const leader = nonLeaders[nth % nonLeaders.length]?.slot ?? truth.leader;
      return { ...truth, mandate: truth.mandate + 1n, leader };
    }
    case "roster": {
      const remainingMembers = members.filter((member) => member !== targetMember);
      const leader = remainingMembers[0]?.slot ?? truth.leader;
      return { ...truth, mandate: truth.mandate + 1n, leader, members: remainingMembers };
    }
    default:
      return name satisfies never;
  }
}

/**
 * Changes the results of one of the contract's functions. All other responses are passed through unchanged.
 *
 * @param change receives the real result, and returns the false one
 */
export function falsifyResult<Name extends Functions["name"]>(
  name: Name,
  change: (truth: CallResult<Name>) => CallResult<Name>,
): Lie {
  const definition = AbiFunction.fromAbi(membershipAbi as Abi, name as string);
  const selector = AbiFunction.getSelector(definition);

  function falsify(data: string): string {
    const truth = decodeResult(definition, data as `0x${string}`) as CallResult<Name>;
    return AbiFunction.encodeResult(definition, change(truth) as never);
  }

  function falsifyCombined(data: string, truth: string): string {
    const calls = decodeCalls(data) ?? [];
    const results = decodeResults(truth, calls.length)?.map((result, position) =>
      result.isSuccess && calls[position]?.data.startsWith(selector)
        ? { ...result, data: falsify(result.data) }
        : result,
    );
    return results === undefined ? truth : encodeResults(results);
  }

  return (call, truth) => {
    const [request] = call.params as readonly { readonly data?: string }[];
    if (call.method !== "eth_call" || request?.data === undefined) return truth;
    const response = JSON.parse(truth) as { readonly result?: string };
    if (response.result === undefined) return truth;
    const result = request.data.startsWith(selector)
      ? falsify(response.result)
      : falsifyCombined(request.data, response.result);
    return JSON.stringify({ ...response, result });
  };
}
