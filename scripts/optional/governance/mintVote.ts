/** Tells the user of a local cluster how to mint a token if governance owns the contract. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { type Endpoint, parseResult } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeEvent } from "../../../node/src/lib/abiDecoding.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { formatDataDirOption } from "../../clusterAccess/runningCluster.ts";
import { fetchQuantity } from "../../contracts/outbox.ts";
import { formatProposeCommand, type OwnerCall } from "../../contracts/proposal.ts";
import { clusterGovernorAbi } from "../contracts/governance.abi.ts";
import {
  computeTimelockAddress,
  findDevelopmentGovernance,
  readGovernanceAddresses,
} from "../contracts/governance.ts";

/** @returns the next step towards a vote on the call, or null if the owner is not the governance */
export async function describeVote(
  rpc: Endpoint,
  owner: string,
  call: OwnerCall,
  layout: Layout,
): Promise<string | null> {
  const governance = await findDevelopmentGovernance(rpc, call.to);
  if (owner !== computeTimelockAddress(governance)) return null;
  const { governor } = await readGovernanceAddresses(rpc, governance);
  const proposed = await findProposal(call, governor, rpc);
  const dataDirOption = formatDataDirOption(layout);
  return proposed === null
    ? `Propose it:\n  ${formatProposeCommand([call], dataDirOption)}`
    : `It is already proposed. To execute it once the vote has passed:\n  npx dstack-cluster governance carry ${proposed} --wait${dataDirOption}`;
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
async function findProposal(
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
