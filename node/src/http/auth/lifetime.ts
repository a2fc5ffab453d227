/** How long the tokens and the workloads' certificates that members issue are valid. */
import { toleranceMs } from "../../runtime/clock/clusterClock.ts";

export const credentialMs = 3_600_000;

/** Each of two members may be off by the tolerance, and the chain's time is known to a few minutes only. */
const marginMs = 5 * toleranceMs;

/**
 * Whether a credential with this end is valid now. One that ends later than a new one would is not: it was issued by a
 * clock that was ahead, and would otherwise be valid for as long as that clock was wrong.
 */
export function isCurrent(endsMs: number, nowMs: number): boolean {
  return nowMs <= endsMs && endsMs <= nowMs + credentialMs + marginMs;
}
