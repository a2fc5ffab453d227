/** Measures a member's load, for the figures that Fog Compute's control panel shows as its benchmarks. */
import { setTimeout as pause } from "node:timers/promises";
import type { Market } from "../../../jobs/worker/market.ts";
import { share, sum } from "./views.ts";

/** A figure is null if the member does not report it. */
export type Load = {
  /** How long a linearizable read took, in ms. */
  readonly latency: number | null;
  /** The traffic between the member and the others, in MB/s. */
  readonly throughput: number | null;
  /** The member's processor time, in percent of one core. */
  readonly cpuUsage: number | null;
  /** The store's memory, in percent of its quota. */
  readonly memoryUsage: number | null;
  /** The calls in progress, in percent of those that the member admits. The capacity of its network is unknown. */
  readonly networkUtilization: number | null;
};

/** Returns the sum of a metric over all its labels. */
type Sample = (name: string) => number;

/** Two pages that poll at almost the same time would otherwise get the rates of a few milliseconds. */
const spanSecondsMin = 1;

/** Rates cover the time since the previous sample. After a failover or a restart, they cover the member's uptime. */
export function createLoadMeter(market: Pick<Market, "call" | "raw">): () => Promise<Load> {
  let [older, newer]: Sample[] = [];
  const uptime = (sample: Sample) => sample("dstack_cluster_uptime_seconds");

  async function readUsage(): Promise<Omit<Load, "latency">> {
    const sample = parseMetrics(Buffer.from(await market.raw("GET", "/metrics", {})).toString());
    const started = "process_start_time_seconds";
    if (newer?.(started) !== sample(started)) [older, newer] = [() => 0, sample];
    else if (uptime(sample) - uptime(newer) >= spanSecondsMin) [older, newer] = [newer, sample];
    const growth = (name: string) => sample(name) - (older?.(name) ?? 0);
    const seconds = growth("dstack_cluster_uptime_seconds");
    const bytes = sum(["sent", "received"], (way) =>
      growth(`etcd_network_peer_${way}_bytes_total`),
    );
    const calls = (state: string) =>
      sum(["reads", "writes"], (kind) => sample(`dstack_cluster_${kind}_${state}`));
    return {
      throughput: share(bytes / 1_000_000, seconds),
      cpuUsage: share(100 * growth("process_cpu_seconds_total"), seconds),
      memoryUsage: share(
        100 * sample("dstack_cluster_store_memory_bytes"),
        sample("dstack_cluster_store_memory_quota_bytes"),
      ),
      networkUtilization: share(100 * calls("under_way"), calls("allowed")),
    };
  }

  async function timeRead(): Promise<number> {
    const startMs = performance.now();
    await market.call("GET /api/v1/benchmark", { query: { consistency: "linearizable" } });
    return performance.now() - startMs;
  }

  return async () => {
    const [latency, usage] = await Promise.all([nullIfLate(timeRead()), nullIfLate(readUsage())]);
    const unknown = {
      throughput: null,
      cpuUsage: null,
      memoryUsage: null,
      networkUtilization: null,
    };
    return { latency, ...(usage ?? unknown) };
  };
}

function parseMetrics(text: string): Sample {
  const totals = new Map<string, number>();
  for (const [, name = "", value] of text.matchAll(/^(\w+)(?:\{.*\})? (\S+)$/gm)) {
    totals.set(name, (totals.get(name) ?? 0) + Number(value));
  }
  return (name) => totals.get(name) ?? 0;
}

/** The control panel shows made-up figures if a response takes five seconds. A member's summary may take two. */
const waitMsMax = 2_500;

/** @returns null if the read fails or takes too long, as it does while the cluster has no leader */
export function nullIfLate<Result>(read: Promise<Result>): Promise<Result | null> {
  return Promise.race([read.catch(() => null), pause(waitMsMax, null, { ref: false })]);
}
