/** Selects keys from a file or a data directory by --prefix and --leased, and counts those that it leaves out. */
import type { Saved } from "./file.ts";
import { countLeftOut, type LeftOut } from "./leftOut.ts";
import { isAskedFor } from "./save.ts";

type Named = Pick<Saved, "key" | "lease">;

export type Selection = {
  includes(key: Named): boolean;
  /** Call this once for each key. @returns whether it is included */
  count(key: Named): boolean;
  readonly counts: {
    readonly included: number;
    readonly leasedLeftOut: number;
    readonly servicesLeftOut: LeftOut;
  };
};

export function createSelection(prefix: string, withLeased: boolean): Selection {
  const counts = { included: 0, leasedLeftOut: 0, servicesLeftOut: new Map<string, number>() };
  const includes = ({ key, lease }: Named) =>
    isAskedFor(key, prefix) && (withLeased || lease === undefined);
  return {
    includes,
    count(named) {
      const isIncluded = includes(named);
      if (isIncluded) counts.included += 1;
      else if (isAskedFor(named.key, prefix)) counts.leasedLeftOut += 1;
      else if (prefix === "") countLeftOut(counts.servicesLeftOut, named.key);
      return isIncluded;
    },
    counts,
  };
}
