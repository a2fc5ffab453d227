import type { ClusterChain } from "../chain/chain.ts";
import {
  askMembersForTime,
  checkEveryMs,
  createClockMonitor,
} from "../runtime/clock/clockMonitor.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { NodeParts } from "./nodeParts.ts";

/** Compares this machine's clock with the chain's and the other members' until the node stops. */
export function monitorClock(
  { log, signal }: NodeParts,
  chain: ClusterChain,
  member: Member,
): void {
  const check = createClockMonitor({
    clock: member.clock,
    askMembers: () => askMembersForTime(member),
    rpc: chain.call,
    log: log.child({ part: "clock" }),
  });
  const timer = setInterval(check, checkEveryMs).unref();
  signal.addEventListener("abort", () => clearInterval(timer), { once: true });
}
