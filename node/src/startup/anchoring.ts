import type { ClusterChain } from "../chain/chain.ts";
import { createAnchoredCalls } from "../runtime/anchoring/anchoredCalls.ts";
import { createLeaderRequests } from "../runtime/anchoring/leaderRequests.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { NodeContext } from "./nodeContext.ts";

/** Creates both sides of anchored calls: that of the member which holds them, and the leader's. */
export function connectAnchoring(
  { config, metrics, log, signal }: NodeContext,
  chain: ClusterChain,
  member: Member,
) {
  const options = {
    member,
    chain,
    anchorsPerDay: config.appAnchorsPerDay,
    count: metrics.count,
    log: log.child({ part: "chain" }),
    signal,
  };
  const requests = createLeaderRequests(options);
  return {
    ...createAnchoredCalls(options, requests),
    handleRequest: requests.handleRequest,
    send: requests.send,
  };
}
