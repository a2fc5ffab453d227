/**
 * Checks the guarantees of leases: no key of a lease is deleted early, and all its keys are deleted in the same
 * revision.
 */
import type { Changes } from "./changes.ts";

export type Lease = {
  readonly name: string;
  /** The lease's keys. They were put in one acknowledged transaction, and no client deletes them. */
  readonly keys: readonly string[];
  /** The earliest allowed expiry: when the last acknowledged grant or renewal was sent, plus the TTL. */
  readonly keptUntil: number;
};

/** @param endedBy the time by which a lease that is not renewed must have expired */
export function findLeaseViolations(
  leases: readonly Lease[],
  { observed }: Pick<Changes, "observed">,
  endedBy: number,
): readonly string[] {
  const deletionRevisions = new Map<string, number>();
  for (const [revision, { changes }] of observed) {
    for (const { key, value } of changes) if (value === null) deletionRevisions.set(key, revision);
  }
  return leases.flatMap(({ name, keys, keptUntil }) => {
    const [firstRevision, ...otherRevisions] = new Set(
      keys.map((key) => deletionRevisions.get(key) ?? null),
    );
    if (otherRevisions.length > 0)
      return [
        `the keys of ${name} were deleted at revisions ${[firstRevision, ...otherRevisions].map((end) => end ?? "never").join(" and ")}`,
      ];
    const end = observed.get(firstRevision ?? 0);
    if (end === undefined) return keptUntil < endedBy ? [`${name} never expired`] : [];
    const earlyByNs = keptUntil - end.at;
    return earlyByNs > 0
      ? [`${name} expired ${earlyByNs} too early, at revision ${firstRevision}`]
      : [];
  });
}
