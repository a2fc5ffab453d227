/** Checks that each feature flag had a single history, although several clients set it concurrently. */

/** An acknowledged change. Times are in nanoseconds since the run began. */
export type FlagChange = {
  readonly flag: string;
  /** The flag's version after the change. */
  readonly version: number;
  readonly invoked: number;
  readonly returned: number;
};

/** @returns violations: a version that was assigned twice, or a version that decreased */
export function findFlagViolations(changes: readonly FlagChange[]): readonly string[] {
  return [...Map.groupBy(changes, ({ flag }) => flag)].flatMap(([flag, flagChanges]) => {
    const ordered = flagChanges.toSorted((a, b) => a.version - b.version);
    return ordered.flatMap((change, index) => {
      const previousChange = ordered[index - 1];
      if (previousChange === undefined) return [];
      const { version } = change;
      if (previousChange.version === version) return [`${flag} got version ${version} twice`];
      const isOutOfOrder = change.returned < previousChange.invoked;
      return isOutOfOrder
        ? [`${flag} had version ${version} before version ${previousChange.version} was requested`]
        : [];
    });
  });
}
