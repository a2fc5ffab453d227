/**
 * Checks that each lock and each election had one holder at a time.
 *
 * A client cannot tell from a clock that it still holds a lock, because its lease may have expired. So it proves it: it
 * commits a write under its lease. If that succeeds, the lease was alive from its grant until the write was sent, and the
 * client had a right to the lock all that time. Only the order of the clients' own events counts, and never a duration.
 */

/** The time for which a client has proved that it held a lock. Times are in nanoseconds since the run began. */
export type Tenure = {
  /** The name of the lock or the election. */
  readonly queue: string;
  /** The client's lease, in hex. It is used for one tenure only. */
  readonly lease: string;
  /** How often the client asked for the lock with that lease. */
  readonly attempts: number;
  /** When the client learned that it held the lock. */
  readonly acquired: number;
  /** When it sent its last successful proof. It released the lock only afterwards. */
  readonly proved: number;
  /** Whether its key was still in the queue at that proof. */
  readonly hadKey: boolean;
};

export function findLockViolations(tenures: readonly Tenure[]): readonly string[] {
  const lostKeys = tenures
    .filter(({ hadKey }) => !hadKey)
    .map(
      (tenure) =>
        `${describe(tenure)} lost its key in ${tenure.queue}, although it had not released it and its lease was alive`,
    );
  const byQueue = Map.groupBy(tenures, ({ queue }) => queue);
  return [...[...byQueue.values()].flatMap(findDoubleHolders), ...lostKeys];
}

function findDoubleHolders(tenures: readonly Tenure[]): readonly string[] {
  const violations: string[] = [];
  let longest: Tenure | null = null;
  for (const tenure of tenures.toSorted((a, b) => a.acquired - b.acquired)) {
    if (longest !== null && tenure.acquired < longest.proved)
      violations.push(`${describe(tenure)} got ${tenure.queue} while ${describe(longest)} held it`);
    if (longest === null || tenure.proved > longest.proved) longest = tenure;
  }
  return violations;
}

function describe({ lease, attempts }: Tenure): string {
  return attempts === 1 ? `lease ${lease}` : `lease ${lease} (which asked ${attempts} times)`;
}
