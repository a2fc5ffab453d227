/** The result of one check of a member, or of the cluster. */
import type { Check } from "../../node/src/tee/check.ts";

/** The groups of checks for every member, in the order of the tables. */
export const groups = [
  "chain of trust",
  "measurements",
  "freshness",
  "channel",
  "roster",
  "same log root",
] as const;
export type Group = (typeof groups)[number];

/** The check of `--compose-hash`. */
export const callerCheckName = "compose hash, by caller";

export type Finding = {
  readonly group: Group;
  readonly check: string;
  /** `skipped`: not checked, because something is missing that `actual` names. */
  readonly result: "ok" | "failed" | "skipped";
  readonly expected: string;
  readonly actual: string;
  /** Set if the check has failed only because it could not be judged. That says nothing against the member. */
  readonly missing?: MissingEvidence;
};

/** `members`: a member's quote, or reports of the members that agree with one another and with the contract. */
export type MissingEvidence = "chain" | "collateral" | "members";

/** Evidence against a member counts even if other evidence is missing. */
export function judge(findings: readonly Finding[]): "passed" | "refused" | "unjudged" {
  const failures = findings.filter(({ result }) => result === "failed");
  if (failures.length === 0) return "passed";
  return failures.every(({ missing }) => missing !== undefined) ? "unjudged" : "refused";
}

/** Marks a failure as a lack of evidence. Other results are returned unchanged. */
export function asUnjudged(missing: MissingEvidence, finding: Finding): Finding {
  return finding.result === "failed" ? { ...finding, missing } : finding;
}

export function toFinding(group: Group, { name, ok, expected, actual }: Check): Finding {
  return { group, check: name, result: ok ? "ok" : "failed", expected, actual };
}

export function ok(group: Group, check: string, actual: string): Finding {
  return { group, check, result: "ok", expected: actual, actual };
}

export function failed(
  group: Group,
  check: string,
  mismatch: { readonly expected: string; readonly actual: string },
): Finding {
  return { group, check, result: "failed", expected: mismatch.expected, actual: mismatch.actual };
}

export function skipped(group: Group, check: string, reason: string): Finding {
  return { group, check, result: "skipped", expected: "", actual: reason };
}

export const hasFailed = (findings: readonly Finding[]): boolean =>
  findings.some(({ result }) => result === "failed");
