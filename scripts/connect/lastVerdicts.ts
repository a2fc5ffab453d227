/**
 * The rule by which `connect` goes on trusting a member's TLS key.
 *
 * A key is trusted once its member passes every check. Evidence against the member ends that at once, whatever else is
 * missing. While evidence is only missing, the last verdict holds for a grace period.
 */
import type { GracePeriods } from "../../node/src/runtime/attestation.ts";
import { chainGraceMsAdvised } from "../../node/src/runtime/contract/chainGrace.ts";
import { type Finding, judge, type MissingEvidence } from "../verify/finding.ts";

export type LastVerdict = {
  /** The time since the member last passed with this key. */
  readonly ageMs: () => number;
};

/** The end of a grace period. */
export type Deadline = {
  readonly cause: "chain" | "collateral";
  /** Negative once it has passed. */
  readonly leftMs: () => number;
};

export type Recheck<Kept> = {
  readonly findings: readonly Finding[];
  /** The verdict to keep if the member passes; null if it has no attested key. */
  readonly current: Kept | null;
  readonly graceMs: number;
  /** Evidence whose last copy has used up a grace period already. It does not get a second one. */
  readonly expired: readonly MissingEvidence[];
};

/** @returns the verdict that holds after this check; null if there is none */
export function updateVerdict<Kept extends LastVerdict>(
  last: Kept | null,
  { findings, current, graceMs, expired }: Recheck<Kept>,
): Kept | null {
  const judgement = judge(findings);
  if (judgement === "passed") return current;
  if (judgement === "refused" || last === null || last.ageMs() > graceMs) return null;
  return findings.some(({ missing }) => missing && expired.includes(missing)) ? null : last;
}

/** A cluster without the setting has a grace period of an hour. Its clients must not lose their verified members that soon. */
export function chooseVerdictGraceMs(grace: GracePeriods | null): number {
  return Math.max(grace?.chainMs ?? 0, chainGraceMsAdvised);
}

/** @returns a function that measures the milliseconds since now */
export function startAge(): () => number {
  const clockMs = performance.now();
  const dateMs = Date.now();
  // A host can turn back the date, and the monotonic clock stops while a machine sleeps.
  return () => Math.max(performance.now() - clockMs, Date.now() - dateMs);
}
