/**
 * Finds a successor for a leader that serves the members, but that clients cannot reach (protocol.md, 8.16).
 *
 * The voters have to name the same member. Their logs cannot decide, as they do after a crash: the leader keeps writing, so each voter would find its own log the longest. Instead each begins with the lowest slot that it reaches,
 * and moves up to a higher one that another voter names. Choices only rise, so they converge.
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
  const named = [...suspicion.votes].flatMap(([voter, { message }]) =>
    voter === self ? [] : [message.successor],
  );
  const ineligible = [view.leader, ...view.revoked, ...view.departing];
  const candidates = recentlyHeard(replica, view.roster, setup.suspectAfterMs * 2)
    .filter(({ boot, status }) => status === "normal" && !ineligible.includes(boot.member))
    .map(({ boot }) => boot.member)
    // Some networks do not let a machine reach its own public address. Then another member's vote shows that it works.
    .filter((id) => endpoints.reachable.includes(id) || (id === self && named.includes(id)));
  const firstChoice = candidates.find((id) => endpoints.reachable.includes(id));
  return candidates.findLast((id) => id === firstChoice || named.includes(id)) ?? null;
}
