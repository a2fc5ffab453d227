/** Runs a workload against a system under test, and measures throughput, latency and the members' CPU time. */

import { percentile } from "../../lib/percentile.ts";
import { printError } from "../../lib/terminal.ts";
import { readProcessUsage, type Usage } from "../../lib/usage.ts";
import type { ClosedLoopResult } from "./load/closedLoop.ts";
import { isRouteWorkload, type RoundTripWorkload, type Workload } from "./load/etcd/workloads.ts";
import { closedLoop, etcdLoad } from "./load/workers.ts";
import type { BenchSystem } from "./subject.ts";

export type Step = {
  readonly workload: Workload | RoundTripWorkload;
  readonly connections: number;
  readonly seconds: number;
};

export type Measurement = ClosedLoopResult &
  Omit<Step, "seconds"> & {
    readonly subject: string;
    /** Processor time per request, or per event that a watcher saw. */
    readonly cpuMicros: {
      readonly leader: number;
      /** All members. */
      readonly all: number;
      /** Only if the load went through sidecars. */
      readonly sidecars?: number;
    };
  };

/** The number of rounds per load when two systems are compared. They alternate: A B B A A B. */
const alternatingRounds = 3;

/** Runs a load for `seconds`, so that V8 optimizes the hot code before anything is measured. */
export async function warmUp(
  systems: readonly BenchSystem[],
  seconds: number,
  workload: Workload = "put",
): Promise<void> {
  const step: Step = { workload, connections: 64, seconds };
  for (const system of systems) await measure(system, step);
}

/** @returns one measurement for each system, in their order */
export async function measureAlternately(
  systems: readonly BenchSystem[],
  step: Step,
): Promise<readonly Measurement[]> {
  const rounds = systems.length > 1 ? alternatingRounds : 1;
  const measured: Measurement[][] = systems.map(() => []);
  for (let round = 0; round < rounds; round++) {
    const turns = [...systems.entries()];
    // The machine's background load drifts over time, so the order is reversed in every other round.
    for (const [position, system] of round % 2 === 0 ? turns : turns.reverse()) {
      const measurement = await measure(system, step);
      measured[position]?.push(measurement);
      const { workload, connections } = step;
      const perSecond = measurement.perSecond.toFixed(0);
      printError(`${system.name}, ${workload}, ${connections} connections: ${perSecond}/s`);
    }
  }
  return measured.map(combine);
}

export async function measure(system: BenchSystem, step: Step): Promise<Measurement> {
  const urls = system.urls.map((url) => url.replace("://", `://:${system.token ?? ""}@`));
  const leader = await system.leader();
  if (leader < 0) throw new Error(`${system.name} has no leader`);
  const { members, sidecars = [] } = system;
  const processes = [...members, ...sidecars];
  const before = processes.map(readProcessUsage);
  const { workload, connections } = step;
  const result = await runLoad(step, {
    leader: sidecars[0]?.url ?? urls[leader] ?? "",
    follower: sidecars.at(-1)?.url ?? urls[(leader + 1) % urls.length] ?? "",
  });
  const after = processes.map(readProcessUsage);
  const micros = after.map((usage, position) => {
    const seconds = (usage?.cpuSeconds ?? 0) - (before[position]?.cpuSeconds ?? 0);
    return (1e6 * seconds) / (result.perSecond * result.elapsedSeconds);
  });
  const sum = (values: readonly number[]) => values.reduce((total, each) => total + each, 0);
  const cpuMicros = {
    leader: micros[leader] ?? Number.NaN,
    all: sum(micros.slice(0, members.length)),
    ...(sidecars.length > 0 && { sidecars: sum(micros.slice(members.length)) }),
  };
  return { ...result, subject: system.name, workload, connections, cpuMicros };
}

function runLoad(
  { workload, ...load }: Step,
  urls: { readonly leader: string; readonly follower: string },
): Promise<ClosedLoopResult> {
  if (!isRouteWorkload(workload)) return etcdLoad({ workload, ...load, ...urls });
  const method = workload === "status" ? "GET" : "POST";
  const url = `${urls.leader}/${workload}`;
  return closedLoop({ ...load, targets: [{ url, method, body: null }] });
}

/** The usage of each member, in their order; null for one that does not run. */
export function readUsages({ members }: BenchSystem): readonly (Usage | null)[] {
  return members.map(readProcessUsage);
}

/**
 * Combines several runs of a load: sums the failures, takes the highest maximum latency, and takes the median of every
 * other figure.
 */
export function combine(runs: readonly Measurement[]): Measurement {
  const [first] = runs;
  if (first === undefined) throw new Error("there is no run to combine");
  const median = (getFigure: (run: Measurement) => number) =>
    percentile(
      runs.map(getFigure).sort((a, b) => a - b),
      0.5,
    );
  return {
    ...first,
    perSecond: median((run) => run.perSecond),
    latencyMs: {
      p50: median(({ latencyMs }) => latencyMs.p50),
      p99: median(({ latencyMs }) => latencyMs.p99),
      max: Math.max(...runs.map(({ latencyMs }) => latencyMs.max)),
    },
    failed: runs.reduce((sum, run) => sum + run.failed, 0),
    cpuMicros: {
      leader: median(({ cpuMicros }) => cpuMicros.leader),
      all: median(({ cpuMicros }) => cpuMicros.all),
      ...(first.cpuMicros.sidecars !== undefined && {
        sidecars: median(({ cpuMicros }) => cpuMicros.sidecars ?? Number.NaN),
      }),
    },
  };
}
