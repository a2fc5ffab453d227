export const workloads = ["put", "txn", "range", "watch", "lease"] as const;

export type Workload = (typeof workloads)[number];

export type EtcdLoadOptions = {
  readonly workload: Workload;
  /** Gets the writes. */
  readonly leader: string;
  /** Gets the ranges and watches: a linearizable read costs the most at a follower. */
  readonly follower: string;
  readonly connections: number;
  readonly seconds: number;
};
