/** The series that are sampled for every node, and how much each may grow over a run. */

/** One sample of one node. Values that could not be read are null. */
export type Sample = Readonly<Record<SeriesName, number | null>> & {
  /** Time since the load began. */
  readonly seconds: number;
  readonly node: string;
  /** Distinguishes the boots of a node. Null while the node is not running. */
  readonly pid: number | null;
};

type Series = {
  readonly about: string;
  readonly unit: string;
  /**
   * The largest growth over the measured time, according to the fitted slope, that is still accepted. It allows for
   * values that rise and fall again, such as the log's size between two snapshots.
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
