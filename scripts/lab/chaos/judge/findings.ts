/** The result of one check. */
export type Findings = {
  /** Each shows that the rule was broken. */
  readonly violations: readonly string[];
  /** Each names what could not be observed, and why. Whether the rule held there is not known. */
  readonly unknown: readonly string[];
};

export function mergeFindings(found: readonly Findings[]): Findings {
  return {
    violations: found.flatMap(({ violations }) => violations),
    unknown: found.flatMap(({ unknown }) => unknown),
  };
}

export function onlyViolations(violations: readonly string[]): Findings {
  return { violations, unknown: [] };
}
