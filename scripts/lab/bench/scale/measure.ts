/**
 * The measurements that each part of `bench --scale` takes on running clusters. ../README.md describes the
 * method.
 */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { leaseGrantRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { paths } from "../load/etcd/operations.ts";
import { type Measurement, measureAlternately, warmUp } from "../throughput.ts";
import { callMany } from "./caller.ts";
import type { Cluster } from "./clusters.ts";
import { createDataset, type Dataset } from "./dataset.ts";
import {
  addMember,
  awaitLeader,
  becomesIdle,
  measureBusiestCpuShare,
  measurePeakMemory,
  readUsage,
  restartMember,
  waitUntilServing,
} from "./members.ts";
import type { Sizes } from "./plan.ts";
import type { Figure } from "./report.ts";
import { formatNumber, type RowId } from "./rows.ts";
import {
  type Endpoint,
  listPages,
  loadKeys,
  overwriteKeys,
  pageCount,
  spreadEvenly,
  verifyPages,
} from "./storeCalls.ts";
import { openWatchers, type Watchers } from "./watchers.ts";

export type Recorder = {
  readonly sizes: Sizes;
  /** Duration of each round of puts. */
  readonly seconds: number;
  readonly warmUpSeconds: number;
  record(cluster: Cluster, row: RowId, value: number, caveat?: Figure["caveat"]): void;
  /** Logs the step that is starting. */
  announce(cluster: Cluster, step: string): void;
  /** Adds a sentence to the report. */
  note(text: string): void;
  /** Counts calls that were repeated or failed, which the report lists by their reason. */
  countFailedCalls(cluster: Cluster, reason: string, count: number): void;
};

/**
 * Listing all keys takes etcd minutes. Its cost per page falls linearly, so a few pages are enough to estimate the
 * total.
 */
const etcdPagesMax = 10;
const leaseSeconds = 3_600;
/** Both systems spend the first seconds after the grants on garbage collection. */
const leaseSettleMs = 10_000;
const leaseIdleMs = 20_000;

/** Measures the benchmark's `values` or `keys` part. */
export async function measureStore(
  recorder: Recorder,
  cluster: Cluster,
  part: "values" | "keys",
): Promise<void> {
  const { record, announce } = recorder;
  const dataset = createDataset(recorder.sizes[part]);
  const peakMiB = await measurePeakMemory(cluster, async () => {
    await fillStore(recorder, cluster, dataset);
    await waitUntilIdle(recorder, cluster);
    if (part === "keys") await measureList(recorder, cluster, dataset);

    announce(cluster, "restarting a follower");
    const follower = ((await awaitLeader(cluster)) + 1) % cluster.members.length;
    await cluster.signal(follower, "SIGKILL");
    const restart = await restartMember(cluster, follower);
    record(cluster, `${part}.restart`, restart.wallSeconds);
    record(cluster, `${part}.restartCpu`, restart.cpuSeconds);
    await waitUntilIdle(recorder, cluster);
    record(cluster, `${part}.memory`, readUsage(cluster, follower).anonymousMiB);

    announce(cluster, "adding a member");
    const join = await addMember(cluster);
    record(cluster, `${part}.join`, join.wallSeconds);
    record(cluster, `${part}.joinCpu`, join.cpuSeconds);
    await waitUntilIdle(recorder, cluster);
  });
  record(cluster, `${part}.peak`, peakMiB);
}

async function measureList(recorder: Recorder, cluster: Cluster, dataset: Dataset): Promise<void> {
  recorder.announce(cluster, "listing");
  const total = pageCount(dataset);
  const pages = spreadEvenly(cluster.side === "etcd" ? etcdPagesMax : total, total);
  const seconds = await listPages(await leaderEndpoint(recorder, cluster), dataset, pages);
  const caveat = pages.length < total ? "estimate" : null;
  recorder.record(cluster, "keys.list", (seconds * total) / pages.length, caveat);
}

/**
 * Measures the benchmark's `large` part.
 * @param isLimited whether the members' memory limit is enforced
 */
export async function measureEndurance(
  recorder: Recorder,
  cluster: Cluster,
  isLimited: boolean,
): Promise<void> {
  const { record, announce } = recorder;
  const dataset = createDataset(recorder.sizes.large);
  const peakMiB = await measurePeakMemory(cluster, async () => {
    record(cluster, "large.overwrites", await fillStore(recorder, cluster, dataset));

    announce(cluster, "killing the leader");
    const leader = await awaitLeader(cluster);
    await cluster.signal(leader, "SIGKILL");
    const failover = await waitUntilServing(cluster, (leader + 1) % cluster.members.length);
    record(cluster, "large.failover", failover.wallSeconds);
    record(cluster, "large.restart", (await restartMember(cluster, leader)).wallSeconds);

    announce(cluster, "adding a member");
    record(cluster, "large.join", (await addMember(cluster)).wallSeconds);

    const total = pageCount(dataset);
    for (const [position, { name }] of cluster.members.entries()) {
      announce(cluster, `verifying values at ${name}`);
      const isNew = position === cluster.members.length - 1;
      const pages = spreadEvenly(isNew ? total : Math.ceil(total / 10), total);
      await verifyPages(getEndpoint(recorder, cluster, position), dataset, pages);
    }
    // Fails if a member ends before it has finished its work in the background.
    await waitUntilIdle(recorder, cluster);
  });
  record(cluster, "large.peak", peakMiB);
  record(cluster, "large.verified", dataset.keys, isLimited ? null : "unlimited");
}

/** @returns the number of overwrites per second */
export async function fillStore(
  recorder: Recorder,
  cluster: Cluster,
  dataset: Dataset,
): Promise<number> {
  recorder.announce(cluster, `loading ${formatNumber(dataset.keys)} keys`);
  await loadKeys(await leaderEndpoint(recorder, cluster), dataset);
  recorder.announce(cluster, `overwriting ${formatNumber(dataset.overwrites)} keys`);
  const endpoint = await leaderEndpoint(recorder, cluster);
  const startedMs = performance.now();
  await overwriteKeys(endpoint, dataset);
  return (1_000 * dataset.overwrites) / (performance.now() - startedMs);
}

export async function measureWatchers(
  recorder: Recorder,
  clusters: readonly Cluster[],
): Promise<void> {
  const { sizes, seconds, warmUpSeconds } = recorder;
  await warmUp(clusters, warmUpSeconds);
  const openedWatchers: Watchers[] = [];
  try {
    for (const cluster of clusters) {
      recorder.announce(cluster, `opening ${formatNumber(sizes.watchers)} watchers`);
      const { url } = await leaderEndpoint(recorder, cluster);
      openedWatchers.push(await openWatchers(url, sizes.watchers));
    }
    const measurements = await measureAlternately(clusters, {
      workload: "put",
      connections: 1,
      seconds,
    });
    for (const watchers of openedWatchers) watchers.requireOpen();
    for (const cluster of clusters) {
      recorder.record(
        cluster,
        "watchers.put",
        findMeasurement(recorder, cluster, measurements).cpuMicros.all,
      );
    }
  } finally {
    for (const watchers of openedWatchers) watchers.close();
  }
}

export async function measurePuts(recorder: Recorder, clusters: readonly Cluster[]): Promise<void> {
  const { seconds, warmUpSeconds } = recorder;
  await warmUp(clusters, warmUpSeconds);
  for (const connections of [64, 256] as const) {
    const measurements = await measureAlternately(clusters, {
      workload: "put",
      connections,
      seconds,
    });
    for (const cluster of clusters) {
      recorder.record(
        cluster,
        `puts.${connections}`,
        findMeasurement(recorder, cluster, measurements).perSecond,
      );
    }
  }
}

function findMeasurement(
  recorder: Recorder,
  cluster: Cluster,
  measurements: readonly Measurement[],
): Measurement {
  const measurement = measurements.find(({ subject }) => subject === cluster.name);
  if (measurement === undefined || measurement.perSecond === 0)
    throw new Error(`${cluster.name} acknowledged no put`);
  if (measurement.failed > 0)
    recorder.countFailedCalls(cluster, "a put was not acknowledged", measurement.failed);
  return measurement;
}

export async function measureLeases(
  recorder: Recorder,
  clusters: readonly Cluster[],
): Promise<void> {
  const count = recorder.sizes.leases;
  const grant = encode(leaseGrantRequest, create(leaseGrantRequest, { TTL: leaseSeconds }));
  for (const cluster of clusters) {
    recorder.announce(cluster, `granting ${formatNumber(count)} leases`);
    const destination = { ...(await leaderEndpoint(recorder, cluster)), path: paths.grant };
    await callMany(destination, { count, connections: 64 }, (caller) => caller.call(grant));
  }
  await delay(leaseSettleMs);
  await Promise.all(
    clusters.map(async (cluster) => {
      recorder.record(
        cluster,
        "leases.idle",
        100 * (await measureBusiestCpuShare(cluster, leaseIdleMs)),
      );
    }),
  );
}

export async function waitUntilIdle(recorder: Recorder, cluster: Cluster): Promise<void> {
  if (await becomesIdle(cluster)) return;
  recorder.note(`a member of ${cluster.name} was still busy after a minute without clients.`);
}

async function leaderEndpoint(recorder: Recorder, cluster: Cluster): Promise<Endpoint> {
  return getEndpoint(recorder, cluster, await awaitLeader(cluster));
}

export function getEndpoint(recorder: Recorder, cluster: Cluster, position: number): Endpoint {
  return {
    url: cluster.urls[position] ?? "",
    onRetry: (reason) => recorder.countFailedCalls(cluster, reason, 1),
  };
}
