/**
 * How long a member serves workloads by its last view of the contract.
 *
 * An outage of the chain says nothing against a workload, so what the member has read stays valid. But a host can cause
 * such an outage at its own member, to hide a revocation from it. `CHAIN_GRACE_MS` limits for how long.
 *
 * The period counts from the last read that succeeded. Endpoints that respond with an old block do not start it: a chain
 * without transactions looks the same, and a host cannot forge their responses.
 */
import type { LatestView } from "./contractStatus.ts";

/** Also the shortest period. Releases without the setting had this one. */
export const chainGraceMsDefault = 3_600_000;
/** For new clusters. It outlasts a timelock of two days, which a change of `RPC_URLS` has to wait for. */
export const chainGraceMsAdvised = 3 * 86_400_000;
export const chainGraceMsMax = 30 * 86_400_000;

type ReadTimes = Pick<LatestView, "readAtMs" | "lastReadAtMs">;

export function findGraceStartMs({ readAtMs, lastReadAtMs }: ReadTimes): number {
  return lastReadAtMs ?? readAtMs;
}

/** @returns a negative time once the period is over */
export function measureGraceLeftMs(latest: ReadTimes, graceMs: number, nowMs: number): number {
  return findGraceStartMs(latest) + graceMs - nowMs;
}

/** @returns null while the period lasts */
export function describeEndedGrace(
  latest: LatestView | null,
  graceMs: number,
  nowMs: number,
): string | null {
  if (latest === null || measureGraceLeftMs(latest, graceMs, nowMs) >= 0) return null;
  const hours = Number((graceMs / 3_600_000).toFixed(1));
  return `this member has not read the chain within CHAIN_GRACE_MS (${hours} h), and serves no workload until its RPC endpoints respond again`;
}
