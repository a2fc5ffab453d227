/** Owner-only calls on a contract that is owned by governance: how to propose them, and whether they were proposed. */
import assert from "node:assert/strict";
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import * as AbiItem from "ox/AbiItem";
import { z } from "zod";
import { clusterGovernorAbi } from "../../node/src/chain/abi/governance.abi.ts";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../node/src/chain/abi/workloads.abi.ts";
import { type Endpoint, parseResult } from "../../node/src/chain/endpoints/rpc.ts";
import { shellWord } from "../lib/shellWord.ts";
import { legacyMembershipAbi } from "./legacyMembershipAbi.ts";
import { fetchQuantity } from "./outbox.ts";

export type OwnerCall = { readonly to: string; readonly data: `0x${string}` };

/** Functions that only an owner calls. */
const ownerFunctions = [...membershipAbi, ...legacyMembershipAbi, ...workloadsAbi].filter(
  (item) => item.type === "function",
);

/** @param options the governance and the signer, with a space before */
export function formatProposeCommand(calls: readonly OwnerCall[], options: string): string {
  const named = calls.map(({ to, data }) => {
    const words = formatCallArguments(data);
    assert(words !== null, `${to} has a function that begins with ${data.slice(0, 10)}`);
    return ` --call ${to} ${words}`;
  });
  return `npx dstack-cluster governance propose${named.join("")}${options}`;
}

/** A function's signature and its values, as `cast` and `--call` take them; null: no known contract has it. */
export function formatCallArguments(data: `0x${string}`): string | null {
  const called = ownerFunctions.find((item) => AbiFunction.getSelector(item) === data.slice(0, 10));
  if (called === undefined) return null;
  const values = called.inputs.length === 0 ? [] : [AbiFunction.decodeData(called, data)].flat();
  return [AbiItem.getSignature(called), ...values.map(String)].map(shellWord).join(" ");
}

const created = AbiEvent.fromAbi(clusterGovernorAbi, "ProposalCreated");
const stateFunction = AbiFunction.fromAbi(clusterGovernorAbi, "state");
const hex = z.templateLiteral(["0x", z.string()]);
const logsShape = z.array(z.object({ topics: z.tuple([hex], hex), data: hex }));
/** The governor's states Pending, Active, Succeeded and Queued. */
const liveStates = [0n, 1n, 4n, 5n];

/**
 * Only for development chains: others refuse a search from the first block on.
 *
 * @returns the id of a proposal for exactly this call that may still be executed; null: there is none
 */
export async function findProposal(
  { to, data }: OwnerCall,
  governor: string,
  rpc: Endpoint,
): Promise<bigint | null> {
  const filter = { address: governor, topics: [AbiEvent.getSelector(created)], fromBlock: "0x0" };
  const logs = parseResult(logsShape, await rpc.call("eth_getLogs", [filter]), "eth_getLogs");
  for (const log of logs) {
    const { proposalId, targets, calldatas } = AbiEvent.decode(created, log);
    const matches = calldatas.some(
      (calldata, at) => calldata === data && targets[at]?.toLowerCase() === to,
    );
    if (!matches) continue;
    const request = { to: governor, data: AbiFunction.encodeData(stateFunction, [proposalId]) };
    if (liveStates.includes(await fetchQuantity(rpc, "eth_call", [request, "latest"])))
      return proposalId;
  }
  return null;
}
