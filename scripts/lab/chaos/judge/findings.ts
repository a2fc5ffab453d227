/** The result of one check. */
export type Findings = {
  /** Each entry describes a violation of the rule. */
  readonly violations: readonly string[];
  /** Each entry names something that could not be observed, and why. The check is inconclusive for that part. */
  readonly unknown: readonly string[];
};

export function mergeFindings(results: readonly Findings[]): Findings {
  return {
    violations: results.flatMap(({ violations }) => violations),
    unknown: results.flatMap(({ unknown }) => unknown),
  };
}

export function onlyViolations(violations: readonly string[]): Findings {
  return { violations, unknown: [] };
}

export type Check = readonly [check: string, on: string, found: Findings];

/** The checks of the job market, and the records for the report's files, by the files' names. */
export type JobEvidence = {
  readonly checks: readonly Check[];
  readonly records: Readonly<Record<string, readonly object[]>>;
};
