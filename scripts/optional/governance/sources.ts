/** The sources of governance events that members follow, in the form that `PUT /api/v1/events/sources/…` accepts. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { timelockEvents } from "../../../node/src/optional/governance/proposals.ts";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../contracts/governance.abi.ts";
import type { GovernanceAddresses } from "../contracts/governance.ts";
import { findJobAddresses } from "../contracts/jobBook.ts";
import { bookEvents } from "../jobs/book.ts";

/** The events of each contract, by the names of their sources. */
const followedEvents = {
  clustertoken: filterEvents(clusterTokenAbi),
  staking: filterEvents(clusterStakingAbi),
  governor: filterEvents(clusterGovernorAbi),
  clusterparams: filterEvents(clusterParamsAbi),
  timelock: timelockEvents,
};
export type Source = keyof typeof followedEvents;
export const sources = Object.keys(followedEvents) as readonly Source[];

function filterEvents<Item extends { readonly type: string }>(
  abi: readonly Item[],
): readonly Item[] {
  return abi.filter(({ type }) => type === "event");
}

/** An event as text, or from an ABI. */
type EventField = string | { readonly type: string; readonly name?: string };

/** Contracts of earlier releases never emit these events, so the events are left out of their sources. */
const laterEvents = new Set([
  "ExpirySet",
  "LateQuorumVoteExtensionSet",
  "ProposalExtended",
  "RewardsPassedOn",
]);

export function toEventSource(addresses: GovernanceAddresses, name: Source, isLegacy = false) {
  const allEvents: readonly EventField[] = followedEvents[name];
  const events = allEvents.filter(
    (event) => !isLegacy || typeof event === "string" || !laterEvents.has(event.name ?? ""),
  );
  return { address: addresses[name], events, startBlock: 0 };
}

/**
 * The event source `jobbook`, for the contract in which votes set the job fee.
 * @param membership the address of the cluster's membership contract
 */
export async function findJobBookSource(rpc: Endpoint, membership: string) {
  const { jobBook: address } = await findJobAddresses(rpc, membership);
  return { address, events: [...bookEvents], startBlock: 0 };
}
