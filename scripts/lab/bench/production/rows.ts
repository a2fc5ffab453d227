/** The rows of the comparison with etcd in the production shape. */
import type { Load } from "../load/etcd/clients.ts";

export type LoadRow = {
  readonly label: string;
  readonly load: Load;
  /** The calls or events that V8 gets to compile this load's own code, after `firstWarmUp`. */
  readonly warmUpCount: number;
  /** The calls pass through the sidecar, or through `etcd grpc-proxy`. */
  readonly isProxied?: boolean;
  /** The round trip between members. Without one they connect directly. */
  readonly roundTripMs?: number;
};

/** Every cluster gets these puts before its first load. With fewer, a round still measures V8's compiler. */
export const firstWarmUp = {
  load: { workload: "put", connections: 64 },
  warmUpCount: 35_000,
} as const;

/** In the order in which they run. */
export const rowNames = [
  "sidecars",
  "idle",
  "put",
  "txn",
  "range",
  "watch",
  "single-put",
  "private-put",
  "private-multiplexed",
  "large-0",
  "large-20",
  "large-80",
] as const;

export type RowName = (typeof rowNames)[number];
export type LoadRowName = Exclude<RowName, "idle" | "sidecars">;

export const loadRows: Readonly<Record<LoadRowName, LoadRow>> = {
  put: {
    label: "puts, 64 connections",
    load: { workload: "put", connections: 64 },
    warmUpCount: 15_000,
  },
  txn: {
    label: "transactions, 64 connections",
    load: { workload: "txn", connections: 64 },
    warmUpCount: 35_000,
  },
  range: {
    label: "linearizable reads, 64 connections",
    load: { workload: "range", connections: 64 },
    warmUpCount: 70_000,
  },
  watch: {
    label: "watch events, 64 connections",
    load: { workload: "watch", connections: 64 },
    warmUpCount: 128_000,
  },
  "single-put": {
    label: "one put at a time",
    load: { workload: "put", connections: 1 },
    warmUpCount: 10_000,
  },
  "private-put": {
    label: "private puts through the sidecar, 64 connections",
    load: { workload: "put", connections: 64 },
    warmUpCount: 35_000,
    isProxied: true,
  },
  // A sidecar gives each connection to one member, so three reach all members, as etcd's proxy does.
  "private-multiplexed": {
    label: "private puts through the sidecar, 63 at once on 3 connections",
    load: { workload: "put", connections: 3, depth: 21 },
    warmUpCount: 35_000,
    isProxied: true,
  },
  "large-0": createLargeRow(0),
  "large-20": createLargeRow(20),
  "large-80": createLargeRow(80),
};

function createLargeRow(roundTripMs: number): LoadRow {
  return {
    label: `puts of 100 kB, 32 connections, round trip of ${roundTripMs} ms`,
    load: { workload: "large-put", connections: 32 },
    warmUpCount: 3_000,
    roundTripMs,
  };
}

export function hasLargeValues({ load }: Pick<LoadRow, "load">): boolean {
  return load.workload === "large-put";
}
