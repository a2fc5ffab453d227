/** Measures clusters whose members are far apart. Clients stay close to the leader. */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { printError } from "../../../lib/terminal.ts";
import { startDstackCluster } from "../dstackCluster.ts";
import { startEtcd } from "../etcd.ts";
import type { RoundTripWorkload } from "../load/etcd/workloads.ts";
import type { BenchSystem } from "../subject.ts";
import { type Measurement, measureAlternately, warmUp } from "../throughput.ts";

export type RoundTripOptions = {
  readonly roundTripsMs: readonly number[];
  /** Duration of each load. */
  readonly seconds: number;
  /** Seconds of puts before anything is measured. */
  readonly warmUp: number;
  /** The path of the etcd program to compare with, or null. */
  readonly etcd: string | null;
  readonly dataDir: string;
  readonly signal: AbortSignal;
};

export type RoundTripMeasurement = Measurement & { readonly roundTripMs: number };

type Load = {
  readonly workload: RoundTripWorkload;
  readonly connections: number;
  readonly secondsMax?: number;
};

/** The large puts come last and are short, because the stores keep every value that they write. */
const loads: readonly Load[] = [
  { workload: "steady-put", connections: 32 },
  { workload: "steady-range", connections: 32 },
  { workload: "put", connections: 64 },
  { workload: "leader-range", connections: 64 },
  { workload: "large-put", connections: 32, secondsMax: 3 },
];
/** On a fast machine, the large puts exceed etcd's default quota of 2 GiB. */
const etcdFlags = { "quota-backend-bytes": String(8 * 2 ** 30) };

/** Each round trip gets new clusters, so that it does not inherit the data of the previous one. */
export async function measureRoundTrips(
  options: RoundTripOptions,
): Promise<readonly RoundTripMeasurement[]> {
  const { roundTripsMs, etcd, signal } = options;
  const measurements: RoundTripMeasurement[] = [];
  for (const roundTripMs of roundTripsMs) {
    signal.throwIfAborted();
    printError(`round trip of ${roundTripMs} ms`);
    const dataDir = join(options.dataDir, `${roundTripMs}ms`);
    const withProxy = roundTripMs > 0;
    const systems: BenchSystem[] = [];
    await mkdir(dataDir, { recursive: true });
    try {
      systems.push(await startDstackCluster(join(dataDir, "ours"), { withProxy, tls: false }));
      if (etcd !== null)
        systems.push(await startEtcd(etcd, join(dataDir, "etcd"), { withProxy, flags: etcdFlags }));
      const measured = measureLoads(systems, roundTripMs, options);
      measurements.push(...(await Promise.race([measured, rejectOnAbort(signal)])));
    } finally {
      await Promise.all(systems.map((system) => system.stop()));
    }
    await rm(dataDir, { recursive: true, force: true });
  }
  return measurements;
}

async function measureLoads(
  systems: readonly BenchSystem[],
  roundTripMs: number,
  options: RoundTripOptions,
): Promise<readonly RoundTripMeasurement[]> {
  // The warm-up runs without the delay, so that it makes as many calls with a long round trip as with a short one.
  await warmUp(systems, options.warmUp);
  for (const { network } of systems) network?.setRoundTrip(roundTripMs);
  const measurements: Measurement[] = [];
  for (const { workload, connections, secondsMax = options.seconds } of loads) {
    const seconds = Math.min(options.seconds, secondsMax);
    measurements.push(...(await measureAlternately(systems, { workload, connections, seconds })));
  }
  return measurements.map((measurement) => ({ roundTripMs, ...measurement }));
}
