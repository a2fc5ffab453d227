/** What the runs count, so that a test can tell if the hosts have stopped doing something. */
export const counted = [
  "clusters of 1",
  "clusters of 3",
  "clusters of 5",
  "anchors",
  "anchors under a paired name",
  "anchors that no leader sent",
  "cold starts recorded",
  "cold starts committed",
  "cold starts by majority",
  "cold starts with a permit",
  "cold starts without a suspended member",
  "cold starts with accepted data loss",
  "forks committed",
  "forks signed",
  "rollbacks refused",
  "rejoins",
  "suspensions",
  "members admitted",
  "members removed",
  "unrecorded leaders",
  "recoveries",
  "anchors after a recovery",
  "views older than the last",
  "late transactions",
  "late messages",
  "appends across forks",
  "partial batches",
  "long uncommitted tails",
  "snapshots below the commit index",
  "snapshots installed",
  "halts",
] as const;

export type Counts = Record<(typeof counted)[number], number>;

export function createCounts(): Counts {
  return Object.fromEntries(counted.map((name) => [name, 0])) as Counts;
}
