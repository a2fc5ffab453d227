/**
 * Finds a successor for a leader that serves the members, but that clients cannot reach (protocol.md, 8.16).
 *
 * All voters must name the same member. They cannot choose by log length, as they do after a crash: the leader keeps
 * writing, so each voter would find its own log the longest. Instead each voter starts with the lowest slot that it can
 * reach, and switches to a higher slot if another voter names it. Choices only go up, so they converge.
 */
import type { ContractView } from "../state/contractView.ts";
import type { MemberId } from "../state/ids.ts";
import type { Replica } from "../state/replica.ts";
import { recentlyHeard } from "./peers.ts";

/** @returns null if the leader's endpoint responds, or if no eligible member has an endpoint that responds */
export function chooseReachableSuccessor(replica: Replica, view: ContractView): MemberId | null {
  const { endpoints, suspicion, setup } = replica;
  if (endpoints.unreachableLeader === null || endpoints.unreachableLeader !== view.leader) {
    return null;
  }
  const self = setup.self.member;
  const peerChoices = [...suspicion.votes].flatMap(([voter, { message }]) =>
    voter === self ? [] : [message.successor],
  );
  const ineligible = [view.leader, ...view.revoked, ...view.departing];
  const candidates = recentlyHeard(replica, view.roster, setup.suspectAfterMs * 2)
    .filter(({ boot, status }) => status === "normal" && !ineligible.includes(boot.member))
    .map(({ boot }) => boot.member)
    // Some networks do not let a machine reach its own public address. Then another member's vote shows that the
    // address is reachable.
    .filter((id) => endpoints.reachable.includes(id) || (id === self && peerChoices.includes(id)));
  const firstChoice = candidates.find((id) => endpoints.reachable.includes(id));
  return candidates.findLast((id) => id === firstChoice || peerChoices.includes(id)) ?? null;
}
