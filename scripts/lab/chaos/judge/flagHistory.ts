/** Whether each feature flag had a single history, though several clients set it at a time. */

/** An acknowledged change. Times are in nanoseconds of the run. */
export type FlagChange = {
  readonly flag: string;
  /** The flag's version after the change. */
  readonly version: number;
  readonly invoked: number;
  readonly returned: number;
};

/** @returns contradictions to a single history: a version given twice, or one that went back */
export function findFlagViolations(changes: readonly FlagChange[]): readonly string[] {
  return [...Map.groupBy(changes, ({ flag }) => flag)].flatMap(([flag, flagChanges]) => {
    const ordered = flagChanges.toSorted((a, b) => a.version - b.version);
    return ordered.flatMap((change, at) => {
      const before = ordered[at - 1];
      if (before === undefined) return [];
      const { version } = change;
      if (before.version === version) return [`${flag} got version ${version} twice`];
      const isLate = change.returned < before.invoked;
      return isLate
        ? [`${flag} had version ${version} before ${before.version} was asked for`]
        : [];
    });
  });
}
