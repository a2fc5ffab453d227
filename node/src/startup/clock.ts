import type { ClusterChain } from "../chain/chain.ts";
import {
  checkEveryMs,
  createClockMonitor,
  fetchMemberTimes,
} from "../runtime/clock/clockMonitor.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { NodeContext } from "./nodeContext.ts";

/** Compares this machine's clock with the chain's and the other members' until the node stops. */
export function monitorClock(
  { log, signal }: NodeContext,
  chain: ClusterChain,
  member: Member,
): void {
  const check = createClockMonitor({
    clock: member.clock,
    fetchMemberTimes: () => fetchMemberTimes(member),
    rpc: chain.call,
    log: log.child({ part: "clock" }),
  });
  const timer = setInterval(check, checkEveryMs).unref();
  signal.addEventListener("abort", () => clearInterval(timer), { once: true });
}
