/** Lies about the contract, which an endpoint tells one node. */
import type { Abi } from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Lie } from "./rpcProxy.ts";

type Functions = Extract<(typeof membershipAbi)[number], { readonly type: "function" }>;
/** The decoded result of the function of that name. */
export type CallResult<Name extends Functions["name"]> = AbiFunction.decodeResult.ReturnType<
  Extract<Functions, { readonly name: Name }>
>;
type Cluster = CallResult<"cluster">;

export const lieNames = ["mandate", "leader", "successor", "roster"] as const;
export type LieName = (typeof lieNames)[number];

/** @param nth the member that the lie is about */
export function createLie(name: LieName, nth: number): Lie {
  let falsified: Cluster | null = null;
  return falsifyResult("cluster", (truth) => {
    // The lie stays the same as long as it lasts.
    falsified ??= changed(name, nth, truth);
    return falsified;
  });
}

function changed(name: LieName, nth: number, truth: Cluster): Cluster {
  const { members } = truth;
  const about = members[nth % members.length];
  if (about === undefined) return truth;
  switch (name) {
    case "mandate":
      return { ...truth, mandate: truth.mandate + 7n };
    case "leader":
      return { ...truth, mandate: truth.mandate + 1n, leader: about.slot };
    case "successor": {
      const others = members.filter(({ slot }) => slot !== truth.leader);
      const leader = others[nth % others.length]?.slot ?? truth.leader;
      return { ...truth, mandate: truth.mandate + 1n, leader };
    }
    case "roster": {
      const rest = members.filter((member) => member !== about);
      const leader = rest[0]?.slot ?? truth.leader;
      return { ...truth, mandate: truth.mandate + 1n, leader, members: rest };
    }
    default:
      return name satisfies never;
  }
}

/**
 * Changes the results of one of the contract's functions. All other responses are true.
 *
 * @param change gets the true result
 */
export function falsifyResult<Name extends Functions["name"]>(
  name: Name,
  change: (truth: CallResult<Name>) => CallResult<Name>,
): Lie {
  const definition = AbiFunction.fromAbi(membershipAbi as Abi, name as string);
  const selector = AbiFunction.getSelector(definition);
  return (call, truth) => {
    const [request] = call.params as readonly { readonly data?: string }[];
    if (call.method !== "eth_call" || !request?.data?.startsWith(selector)) return truth;
    const response = JSON.parse(truth) as { readonly result?: `0x${string}` };
    if (response.result === undefined) return truth;
    const changed = change(
      AbiFunction.decodeResult(definition, response.result) as CallResult<Name>,
    );
    const result = AbiFunction.encodeResult(definition, changed as never);
    return JSON.stringify({ ...response, result });
  };
}
