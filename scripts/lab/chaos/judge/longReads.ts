/** Checks that a read at an old revision has all its keys or is refused, whatever is compacted meanwhile. */
import { type Findings, onlyViolations } from "./findings.ts";

export type LongRead = {
  readonly node: string;
  readonly revision: number;
  /** The number of keys that existed at that revision. */
  readonly keyCount: number;
} & (
  | {
      /** Each number of keys that the response counted or listed. */
      readonly counts: readonly number[];
    }
  | { readonly error: string }
);

export function checkLongReads(reads: readonly LongRead[]): Findings {
  return onlyViolations(
    reads.flatMap((read) => {
      if ("error" in read) return [];
      const { node, revision, keyCount, counts } = read;
      const wrong = counts.find((count) => count !== keyCount);
      if (wrong === undefined) return [];
      return [`${node} returned ${wrong} of the ${keyCount} keys at revision ${revision}`];
    }),
  );
}
