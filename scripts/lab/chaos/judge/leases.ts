/** Checks the guarantees of leases: no key of a lease is deleted early, and all are deleted at once. */
import type { Changes } from "./changes.ts";

export type Lease = {
  readonly name: string;
  /** Put in one transaction, which was acknowledged. Nobody deletes them. */
  readonly keys: readonly string[];
  /** When the last acknowledged grant or renewal was requested, plus the lease's time. */
  readonly keptUntil: number;
};

/** @param endedBy the time by which a lease that nobody renews must have ended */
export function findLeaseViolations(
  leases: readonly Lease[],
  { observed }: Pick<Changes, "observed">,
  endedBy: number,
): readonly string[] {
  const ends = new Map<string, number>();
  for (const [revision, { changes }] of observed) {
    for (const { key, value } of changes) if (value === null) ends.set(key, revision);
  }
  return leases.flatMap(({ name, keys, keptUntil }) => {
    const [first, ...others] = new Set(keys.map((key) => ends.get(key) ?? null));
    if (others.length > 0)
      return [
        `the keys of ${name} went at ${[first, ...others].map((end) => end ?? "never").join(" and ")}`,
      ];
    const end = observed.get(first ?? 0);
    if (end === undefined) return keptUntil < endedBy ? [`${name} never ended`] : [];
    const early = keptUntil - end.at;
    return early > 0 ? [`${name} ended ${early} too early, at revision ${first}`] : [];
  });
}
