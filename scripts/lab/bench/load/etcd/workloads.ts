/** The loads that every system under test can run. */
const etcdWorkloads = ["put", "txn", "range", "watch", "lease"] as const;
/** `GET /status` and `POST /increment`, which etcd does not have. */
const routeWorkloads = ["status", "increment"] as const;

/** The loads that `--loads` can name. */
export const workloads = [...etcdWorkloads, ...routeWorkloads] as const;

export type Workload = (typeof workloads)[number];
export type RouteWorkload = (typeof routeWorkloads)[number];
/** The loads of `--round-trip`. All of them call the leader. */
export type RoundTripWorkload =
  "steady-put" | "steady-range" | "put" | "leader-range" | "large-put";

/** The rate of `steady-put` and `steady-range`. */
export const steadyPerSecond = 200;
export const largeValueBytes = 100_000;

export type EtcdLoadOptions = {
  readonly workload: Exclude<Workload, RouteWorkload> | RoundTripWorkload;
  /** The URL of the leader, which receives the writes. */
  readonly leader: string;
  /**
   * The URL of a follower, which receives the ranges and watches. A linearizable read is most expensive at a follower.
   */
  readonly follower: string;
  readonly connections: number;
  readonly seconds: number;
};

export function isRouteWorkload(name: string): name is RouteWorkload {
  return routeWorkloads.some((each) => each === name);
}
