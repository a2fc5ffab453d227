export const workloads = ["put", "txn", "range", "watch", "lease"] as const;

export type Workload = (typeof workloads)[number];

export type EtcdLoadOptions = {
  readonly workload: Workload;
  /** The URL of the leader, which receives the writes. */
  readonly leader: string;
  /**
   * The URL of a follower, which receives the ranges and watches. A linearizable read is most expensive at a follower.
   */
  readonly follower: string;
  readonly connections: number;
  readonly seconds: number;
};
