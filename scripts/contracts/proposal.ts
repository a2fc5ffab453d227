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
import { decodeData, decodeEvent } from "../../node/src/lib/abiDecoding.ts";
import { shellWord } from "../lib/shellWord.ts";
import { legacyMembershipAbi } from "./legacyMembershipAbi.ts";
import { fetchQuantity } from "./outbox.ts";

export type OwnerCall = { readonly to: string; readonly data: `0x${string}` };

/** Functions that only an owner calls. */
const ownerFunctions = [...membershipAbi, ...legacyMembershipAbi, ...workloadsAbi].filter(
  (item) => item.type === "function",
);

/** @param options the command-line options that name the governance contract and the signer, with a leading space */
export function formatProposeCommand(calls: readonly OwnerCall[], options: string): string {
  const callOptions = calls.map(({ to, data }) => {
    const callArguments = formatCallArguments(data);
    assert(callArguments !== null, `${to} has a function with the selector ${data.slice(0, 10)}`);
    return ` --call ${to} ${callArguments}`;
  });
  return `npx dstack-cluster governance propose${callOptions.join("")}${options}`;
}

/**
 * Formats a function's signature and arguments as `cast` and `--call` expect them. Returns null if no known contract
 * has the function.
 */
export function formatCallArguments(data: `0x${string}`): string | null {
  const calledFunction = ownerFunctions.find(
    (item) => AbiFunction.getSelector(item) === data.slice(0, 10),
  );
  if (calledFunction === undefined) return null;
  const values =
    calledFunction.inputs.length === 0 ? [] : [decodeData(calledFunction, data)].flat();
  return [AbiItem.getSignature(calledFunction), ...values.map(formatValue)]
    .map(shellWord)
    .join(" ");
}

/** A struct is written as a tuple, as `cast` expects it. */
export function formatValue(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  const parts = Object.values(value).map(formatValue).join();
  return Array.isArray(value) ? `[${parts}]` : `(${parts})`;
}

const proposalCreatedEvent = AbiEvent.fromAbi(clusterGovernorAbi, "ProposalCreated");
const stateFunction = AbiFunction.fromAbi(clusterGovernorAbi, "state");
const hex = z.templateLiteral(["0x", z.string()]);
const logsSchema = z.array(z.object({ topics: z.tuple([hex], hex), data: hex }));
/** The governor's states Pending, Active, Succeeded and Queued. */
const liveStates = [0n, 1n, 4n, 5n];

/**
 * Works only on development chains, because other chains refuse a log search that starts at the first block.
 *
 * @returns the id of a proposal for exactly this call that may still be executed, or null if there is none
 */
export async function findProposal(
  { to, data }: OwnerCall,
  governor: string,
  rpc: Endpoint,
): Promise<bigint | null> {
  const filter = {
    address: governor,
    topics: [AbiEvent.getSelector(proposalCreatedEvent)],
    fromBlock: "0x0",
  };
  const logs = parseResult(logsSchema, await rpc.call("eth_getLogs", [filter]), "eth_getLogs");
  for (const log of logs) {
    const { proposalId, targets, calldatas } = decodeEvent(proposalCreatedEvent, log);
    const matches = calldatas.some(
      (calldata, index) => calldata === data && targets[index]?.toLowerCase() === to,
    );
    if (!matches) continue;
    const request = { to: governor, data: AbiFunction.encodeData(stateFunction, [proposalId]) };
    if (liveStates.includes(await fetchQuantity(rpc, "eth_call", [request, "latest"])))
      return proposalId;
  }
  return null;
}
