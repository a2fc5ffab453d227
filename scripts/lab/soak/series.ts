/** The series that are sampled for every node, and how much each may grow over a run. */

/** One sample of one node. Values that could not be read are null. */
export type Sample = Readonly<Record<SeriesName, number | null>> & {
  /** Time since the load began. */
  readonly seconds: number;
  readonly node: string;
  /** Tells the boots of a node apart; null while the node does not run. */
  readonly pid: number | null;
};

type Series = {
  readonly about: string;
  readonly unit: string;
  /**
   * Growth over the measured time, by the fitted line, that still counts as none. It allows for
   * what fills up and empties again, such as the log between two snapshots.
   */
  readonly growthMax: number;
};

export const series = {
  rssMiB: { about: "resident memory", unit: "MiB", growthMax: 128 },
  heapMiB: { about: "JavaScript objects", unit: "MiB", growthMax: 96 },
  handles: { about: "file descriptors", unit: "", growthMax: 48 },
  eventLoopDelayMs: { about: "event-loop delay, p99", unit: "ms", growthMax: 100 },
  journalMiB: { about: "files of the data directory", unit: "MiB", growthMax: 96 },
  logEntries: { about: "log entries kept", unit: "", growthMax: 30_000 },
  statusMs: { about: "latency of /status", unit: "ms", growthMax: 100 },
} as const satisfies Record<string, Series>;

export type SeriesName = keyof typeof series;
export const seriesNames = Object.keys(series) as readonly SeriesName[];
