/** Selects keys from a file or a data directory by --prefix and --leased, and counts those that it leaves out. */
import type { SavedKey } from "./file.ts";
import { countLeftOut, type LeftOut } from "./leftOut.ts";
import { matchesPrefix } from "./save.ts";

type KeyWithLease = Pick<SavedKey, "key" | "lease">;

export type Selection = {
  includes(key: KeyWithLease): boolean;
  /** Call this once for each key. @returns whether it is included */
  count(key: KeyWithLease): boolean;
  readonly counts: {
    readonly included: number;
    readonly leasedLeftOut: number;
    readonly servicesLeftOut: LeftOut;
  };
};

export function createSelection(prefix: string, withLeased: boolean): Selection {
  const counts = { included: 0, leasedLeftOut: 0, servicesLeftOut: new Map<string, number>() };
  const includes = ({ key, lease }: KeyWithLease) =>
    matchesPrefix(key, prefix) && (withLeased || lease === undefined);
  return {
    includes,
    count(saved) {
      const isIncluded = includes(saved);
      if (isIncluded) counts.included += 1;
      else if (matchesPrefix(saved.key, prefix)) counts.leasedLeftOut += 1;
      else if (prefix === "") countLeftOut(counts.servicesLeftOut, saved.key);
      return isIncluded;
    },
    counts,
  };
}
