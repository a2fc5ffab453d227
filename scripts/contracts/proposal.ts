/** Calls that take a vote, because votes own the contract: how to propose them, and whether somebody did. */
import assert from "node:assert/strict";
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import * as AbiItem from "ox/AbiItem";
import { z } from "zod";
import { clusterGovernorAbi } from "../../node/src/chain/abi/governance.abi.ts";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../node/src/chain/abi/workloads.abi.ts";
import { answerAs, type Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { shellWord } from "../lib/shellWord.ts";
import { formerMembershipAbi } from "./formerFunctions.ts";
import { hexAnswer } from "./outbox.ts";

export type OwnersCall = { readonly to: string; readonly data: `0x${string}` };

/** Functions that only an owner calls. */
const known = [...membershipAbi, ...formerMembershipAbi, ...workloadsAbi].filter(
  (item) => item.type === "function",
);

/** @param options the governance and the signer, with a space before */
export function proposeCommand(calls: readonly OwnersCall[], options: string): string {
  const named = calls.map(({ to, data }) => {
    const words = callWords(data);
    assert(words !== null, `${to} has a function that begins with ${data.slice(0, 10)}`);
    return ` --call ${to} ${words}`;
  });
  return `npx dstack-cluster governance propose${named.join("")}${options}`;
}

/** A function's signature and its values, as `cast` and `--call` take them; null: no known contract has it. */
export function callWords(data: `0x${string}`): string | null {
  const called = known.find((item) => AbiFunction.getSelector(item) === data.slice(0, 10));
  if (called === undefined) return null;
  const values = called.inputs.length === 0 ? [] : [AbiFunction.decodeData(called, data)].flat();
  return [AbiItem.getSignature(called), ...values.map(String)].map(shellWord).join(" ");
}

const created = AbiEvent.fromAbi(clusterGovernorAbi, "ProposalCreated");
const stateOf = AbiFunction.fromAbi(clusterGovernorAbi, "state");
const hex = z.templateLiteral(["0x", z.string()]);
const logsShape = z.array(z.object({ topics: z.tuple([hex], hex), data: hex }));
/** In the governor's numbering: not open yet, open, carried, queued. */
const goingOn = [0n, 1n, 4n, 5n];

/**
 * Only for development chains: others refuse a search from the first block on.
 *
 * @returns the id of a proposal for exactly this call that may still be executed; null: there is none
 */
export async function proposalOf(
  { to, data }: OwnersCall,
  governor: string,
  rpc: Endpoint,
): Promise<bigint | null> {
  const wanted = { address: governor, topics: [AbiEvent.getSelector(created)], fromBlock: "0x0" };
  const logs = answerAs(logsShape, await rpc.call("eth_getLogs", [wanted]), "eth_getLogs");
  for (const log of logs) {
    const { proposalId, targets, calldatas } = AbiEvent.decode(created, log);
    const isIt = calldatas.some(
      (calldata, at) => calldata === data && targets[at]?.toLowerCase() === to,
    );
    if (!isIt) continue;
    const request = { to: governor, data: AbiFunction.encodeData(stateOf, [proposalId]) };
    if (goingOn.includes(await hexAnswer(rpc, "eth_call", [request, "latest"]))) return proposalId;
  }
  return null;
}
