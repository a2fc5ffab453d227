/** The view that a node keeps on its disk, and whether the node may ask the members to confirm it (protocol.md, 14.1). */
import type { MemberId } from "../../consensus/state/ids.ts";
import { membershipAfter, openMembership } from "../../consensus/state/membership.ts";
import type { Recovered } from "../ports.ts";
import type { ContractKnowledge, Unconfirmed } from "./witnesses.ts";

export type StoredView = ContractKnowledge & {
  readonly chainId: number;
  readonly contract: string;
  readonly contractVersion: number;
  /** That of the node that stored the view. */
  readonly composeHash: string;
};

export type StartingNode = {
  readonly wallet: MemberId;
  readonly contract: string;
  readonly composeHash: string;
  readonly endpoint: string;
  readonly peerEndpoint: string;
  readonly recovered: Pick<Recovered, "snapshot" | "entries">;
};

/** @returns null if the view fits this node */
export function findStoredViewMismatch(stored: StoredView, node: StartingNode): Unconfirmed | null {
  if (stored.contract !== node.contract)
    return { problem: `it belongs to the contract ${stored.contract}` };
  // A new compose hash is the owner's way to make all earlier stored views useless.
  if (stored.composeHash !== node.composeHash)
    return { problem: "it was stored under another compose hash" };
  const { view, members } = stored.view;
  const own = members.find(({ id }) => id === node.wallet);
  if (own === undefined || view.mandate === 0)
    return { problem: "it does not list this node as a member of a cluster that has started" };
  if (own.endpoint !== node.endpoint || own.peerEndpoint !== node.peerEndpoint)
    return { problem: "ENDPOINT or PEER_ENDPOINT has changed, which the contract must record" };
  // Otherwise a host could combine today's state with a roster whose wallets have leaked since.
  const { snapshot, entries } = node.recovered;
  const { rosters } = membershipAfter(openMembership(snapshot), entries);
  if (rosters.at(-1)?.roster.hash !== view.roster.hash)
    return { problem: "the log on this disk ends with other members" };
  return null;
}
