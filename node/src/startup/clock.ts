import type { ClusterChain } from "../chain/chain.ts";
import { repeat } from "../lib/ticker.ts";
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
  signal.addEventListener("abort", repeat(checkEveryMs, check), { once: true });
}
