/** `chaos`: runs a cluster with clients and faults, checks the history, and saves the evidence. */

import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { buildReservationMs, findBasePort } from "../../clusterAccess/ports.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { setProgress, stopProgress } from "../../lib/progress.ts";
import { humanStream, printLine } from "../../lib/terminal.ts";
import type { Capability, ClusterUnderTest, ClusterUnderTestOptions } from "../clusterUnderTest.ts";
import { unsupportedInContainers, unsupportedWithoutProduction } from "../clusterUnderTest.ts";
import { startContainers } from "../containers/start.ts";
import { startProcesses } from "../processes/start.ts";
import { type ChaosOptions, parseChaosOptions } from "./cli.ts";
import { closeConnections } from "./clients/call.ts";
import { judge } from "./judge/judge.ts";
import { plainSchedule, writeReport } from "./report/files.ts";
import { createProgressLine } from "./report/progress.ts";
import { decideVerdict, describeSchedule, formatSummary } from "./report/summary.ts";
import { run } from "./run.ts";
import { drawSchedule, type PlannedFault } from "./schedule/schedule.ts";

type Backend = {
  readonly start: (
    options: ClusterUnderTestOptions,
    signal: AbortSignal,
  ) => Promise<ClusterUnderTest>;
  /** The capabilities that this backend lacks, each with the reason. Schedules leave out the faults that need them. */
  readonly lacks: ReadonlyMap<Capability, string>;
};

const processes: Backend = { start: startProcesses, lacks: unsupportedWithoutProduction };
const productionShape: Backend = {
  start: (options, signal) => {
    const nodeEnvironment = {
      ...options.nodeEnvironment,
      ...withinRateLimits(options.nodeCount),
      SERVICES: fileURLToPath(new URL("./payouts.ts", import.meta.url)),
      // The faults revert up to five blocks, so some stay within the confirmations, and some go beyond.
      CONFIRMATIONS: "2",
    };
    const shape = { production: true, blockTimeSeconds: 1 };
    return startProcesses({ ...options, ...shape, nodeEnvironment }, signal);
  },
  lacks: new Map(),
};
const containers: Backend = { start: startContainers, lacks: unsupportedInContainers };

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseChaosOptions(args);
  const { seed, nodes: nodeCount, seconds, each } = options;
  const { lacks } = selectBackend(options);
  const supported = options.faults.filter(
    ({ needs }) => !needs.some((capability) => lacks.has(capability)),
  );
  if (supported.length === 0) {
    const names = options.faults.map(({ name }) => name).join(", ");
    const needed = new Set(options.faults.flatMap(({ needs }) => needs));
    const reasons = [...needed].flatMap((capability) => lacks.get(capability) ?? []);
    throw new UsageError(`none of these faults is supported (${names}): ${reasons.join("; ")}`);
  }
  const schedule = drawSchedule({
    seed,
    faults: supported,
    nodeCount,
    durationMs: seconds * 1_000,
    each,
    prefersFeatured: options.production,
  });
  printLine(
    `seed ${seed}: ${schedule.length} faults on ${nodeCount} nodes, ${options.clients} clients`,
  );
  if (options.dryRun) {
    const document = { seed, schedule: plainSchedule(schedule) };
    return { exitCode: exitCodes.success, document, text: describeSchedule(schedule) };
  }
  return runSchedule(options, schedule);
}

function selectBackend({ docker, production }: ChaosOptions): Backend {
  if (production) return productionShape;
  return docker ? containers : processes;
}

async function runSchedule(
  options: ChaosOptions,
  schedule: readonly PlannedFault[],
): Promise<Result> {
  const { seed, nodes: nodeCount, clients, pause, seconds, each } = options;
  const folder = await createRunFolder(options);
  const interrupt = createInterruptSignal();
  const notes: string[] = [];
  const progressLine = createProgressLine(humanStream());
  setProgress("Starting the cluster");
  const testCluster = await selectBackend(options).start(
    {
      dataDir: folder,
      nodeCount,
      basePort: options.basePort ?? (await findBasePort(nodeCount, buildReservationMs)),
      nodeEnvironment: chaosEnvironment,
      report: (note) => void notes.push(note),
    },
    interrupt,
  );
  let keepDisks = options.keepDisks;
  try {
    for (const [capability, reason] of testCluster.unsupported) {
      if (capability !== "production")
        printLine(`skipping faults that need ${capability}: ${reason}`);
    }
    const runResult = await run({
      testCluster,
      schedule,
      seed,
      clientCount: clients,
      pauseMs: pause,
      durationMs: each ? 0 : seconds * 1_000,
      onProgress(progress) {
        // The run has a progress line of its own.
        stopProgress();
        progressLine.show(progress);
      },
      signal: interrupt,
    });
    progressLine.clear();
    const judgement = judge(runResult.evidence);
    const report = { ...runResult, judgement, seed, nodes: testCluster.nodes, notes, schedule };
    const document = { folder, ...writeReport(folder, report) };
    const verdict = decideVerdict(judgement);
    keepDisks ||= verdict !== "passed";
    const exitCode = exitCodeByVerdict[verdict];
    const text = `${formatSummary(report, humanStream().columns ?? 100)}\nresults saved in ${folder}`;
    return { exitCode, document, text };
  } finally {
    progressLine.clear();
    await testCluster.stop(keepDisks);
    closeConnections();
  }
}

const exitCodeByVerdict = {
  passed: exitCodes.success,
  failed: exitCodes.failure,
  unknown: 3,
} as const;

async function createRunFolder({ out, seed }: ChaosOptions): Promise<string> {
  const timestamp = new Date().toISOString().slice(0, 19).replaceAll(":", "-");
  const folder = join(resolve(out), `${timestamp}-seed-${seed}`);
  await mkdir(folder, { recursive: true });
  return folder;
}

/** The first Ctrl-C stops the run, and the history so far is checked. A second Ctrl-C aborts that check too. */
function createInterruptSignal(): AbortSignal {
  const abort = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => abort.abort());
  }
  return abort.signal;
}

/**
 * Settings of the nodes under test. The intervals are short, so that everything a run should exercise happens within a
 * minute.
 */
export const chaosEnvironment = {
  CALL_MS_MAX: "2000",
  CHAIN_POLL_MS: "250",
  CHECKPOINT_MS: "500",
  ANCHOR_EVERY_MS: "2000",
  SNAPSHOT_EVERY: "1000",
} as const;

/** All members share an account at each provider, and each anchor makes all of them read the contract again. */
function withinRateLimits(nodeCount: number): Readonly<Record<string, string>> {
  return { CHAIN_POLL_MS: String(350 * nodeCount), ANCHOR_EVERY_MS: String(2_000 * nodeCount) };
}
