/** Checks that a read at an old revision either returns all its keys or fails, even during a compaction. */
import { type Findings, onlyViolations } from "./findings.ts";

export type LongRead = {
  readonly node: string;
  readonly revision: number;
  /** The number of keys that existed at that revision. */
  readonly keyCount: number;
} & (
  | {
      /** The key counts in the response, whether reported as a count or as a list of keys. */
      readonly counts: readonly number[];
    }
  | { readonly error: string }
);

export function checkLongReads(reads: readonly LongRead[]): Findings {
  return onlyViolations(
    reads.flatMap((read) => {
      if ("error" in read) return [];
      const { node, revision, keyCount, counts } = read;
      const wrongCount = counts.find((count) => count !== keyCount);
      if (wrongCount === undefined) return [];
      return [`${node} returned ${wrongCount} of the ${keyCount} keys at revision ${revision}`];
    }),
  );
}
