/** How long the tokens and the workloads' certificates that members issue are valid. */
import { toleranceMs } from "../../runtime/clock/clusterClock.ts";

export const credentialLifetimeMs = 3_600_000;

/**
 * Allowance for clock skew. The clocks of two members may each be off by the tolerance, and the chain's time is only
 * accurate to a few minutes.
 */
const marginMs = 5 * toleranceMs;

/**
 * Whether a credential that expires at `endsMs` is valid now. A credential that expires later than a new one would is
 * invalid: it was issued by a clock that was ahead, and would otherwise stay valid for as long as that clock was wrong.
 */
export function isUnexpired(endsMs: number, nowMs: number): boolean {
  return nowMs <= endsMs && endsMs <= nowMs + credentialLifetimeMs + marginMs;
}
