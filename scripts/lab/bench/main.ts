/**
 * Benchmarks dstack-cluster, alternating with etcd. The members, the load generator and this program share one
 * machine's cores and disk, so results are comparable only within a run. No result is checked against a threshold.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { cpus } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { columns } from "../../lib/columns.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { createInterruptSignal, rejectOnAbort } from "../../lib/interruption.ts";
import { withProgress } from "../../lib/progress.ts";
import { printError } from "../../lib/terminal.ts";
import { localVerifyOptions } from "../../verify/verifyOptions.ts";
import { measureAnchored } from "./anchored/measure.ts";
import { tabulateAnchored } from "./anchored/report.ts";
import { type BenchOptions, parseBenchOptions } from "./cli.ts";
import { startDstackCluster } from "./dstackCluster.ts";
import {
  describeEtcdVersion,
  findEtcd,
  findEtcdOnPath,
  readEtcdVersion,
  startEtcd,
} from "./etcd.ts";
import { isRouteWorkload, type Workload } from "./load/etcd/workloads.ts";
import { formatOutages } from "./outages/report.ts";
import { runOutages } from "./outages/run.ts";
import { measureOverload } from "./overload/measure.ts";
import { formatOverload } from "./overload/report.ts";
import { measureWithEtcdTool } from "./production/etcdTool.ts";
import { enablePermissions } from "./production/logins.ts";
import { formatComparison, tabulateEtcdTool } from "./production/report.ts";
import { compareProduction } from "./production/run.ts";
import { kill } from "./recovery/faults.ts";
import { measureChainRecoveries, measureRecoveries, measureRecovery } from "./recovery/measure.ts";
import { formatRecovery, type RecoveryFigures } from "./recovery/report.ts";
import { type Failovers, type Figures, formatReport, type MemberUsage } from "./report.ts";
import { measureRoundTrips } from "./roundTrip/measure.ts";
import { formatRoundTrips } from "./roundTrip/report.ts";
import { measureRpcCalls } from "./rpcCalls/measure.ts";
import { formatRpcCalls } from "./rpcCalls/report.ts";
import type { Part } from "./scale/plan.ts";
import { formatScale } from "./scale/report.ts";
import { runScale } from "./scale/run.ts";
import type { ServiceLoadName } from "./service/loads.ts";
import { formatService } from "./service/report.ts";
import { findBaseline, runService } from "./service/run.ts";
import { measureStarts } from "./starts/measure.ts";
import { tabulateStarts } from "./starts/report.ts";
import type { BenchSystem } from "./subject.ts";
import { type Measurement, measureAlternately, readUsages, warmUp } from "./throughput.ts";

const outputDir = resolve(".bench");
const logDir = join(outputDir, `logs-${process.pid}`);
/** How long to wait after the start before a member counts as idle. */
const settleMsMax = 5_000;
const idleMsMax = 5_000;

type BenchSetup = {
  readonly options: BenchOptions;
  /** The etcd to compare with, or null if only dstack-cluster is measured. */
  readonly etcd: { readonly program: string; readonly version: string } | null;
  readonly dataDir: string;
};

export async function main(args: readonly string[]): Promise<Result> {
  return await withProgress("Measuring", runBenchmark(parseBenchOptions(args)));
}

async function runBenchmark(options: BenchOptions): Promise<Result> {
  const dataDir = join(outputDir, `data-${process.pid}`);
  const systems: BenchSystem[] = [];
  const interrupted = createInterruptSignal();
  try {
    const program = findEtcdProgram(options);
    const etcd = program === null ? null : { program, version: readEtcdVersion(program) };
    if (etcd !== null) printError(describeEtcdVersion(etcd.version));
    const setup = { options, etcd, dataDir };
    // These modes start many clusters, and stop each one themselves.
    if (options.etcdTool !== null && program !== null)
      return await runEtcdTool(setup, { program: options.etcdTool, etcd: program }, interrupted);
    if (options.production && program !== null)
      return await runComparison(setup, program, interrupted);
    if (options.service !== null) return await runServiceLoads(setup, options.service, interrupted);
    if (options.scale !== null) return await runScaleTests(setup, options.scale, interrupted);
    if (options.roundTrip !== null)
      return await runRoundTrips(setup, options.roundTrip, interrupted);
    if (options.rpcCalls !== null) return await runRpcCalls(setup, options.rpcCalls, interrupted);
    if (options.anchored !== null) return await runAnchored(setup, options.anchored, interrupted);
    if (options.starts !== null) return await runStarts(setup, options.starts, interrupted);
    if (options.outages !== null) return await runRecovery(setup, systems, interrupted);
    return await Promise.race([run(setup, systems), rejectOnAbort(interrupted)]);
  } finally {
    await Promise.all(systems.map((subject) => subject.stop()));
    rmSync(dataDir, { recursive: true, force: true });
  }
}

/** @returns the path of the etcd program to compare with, or null if there is no comparison */
function findEtcdProgram({ vsEtcd, scale: scaleParts, service }: BenchOptions): string | null {
  const { PATH: path } = process.env;
  if (service !== null) return findBaseline(path, { isRequired: vsEtcd });
  if (vsEtcd) return findEtcd(path);
  return scaleParts === null ? null : findEtcdOnPath(path);
}

/** @param systems collects the started clusters, which the caller must stop */
async function startSystems(
  { options, etcd, dataDir }: BenchSetup,
  systems: BenchSystem[],
): Promise<void> {
  await mkdir(dataDir, { recursive: true });
  const withProxy = options.recovery !== null;
  const { tls, production } = options;
  systems.push(await startDstackCluster(join(dataDir, "ours"), { withProxy, tls, production }));
  if (etcd !== null)
    systems.push(await startEtcd(etcd.program, join(dataDir, "etcd"), { withProxy, tls }));
}

async function run(setup: BenchSetup, systems: BenchSystem[]): Promise<Result> {
  const { options } = setup;
  await startSystems(setup, systems);
  if (options.overload !== null) return await runOverload(systems[0], setup);
  const measured = options.token ? await Promise.all(systems.map(withToken)) : systems;
  const figures = await measureAll(measured, options);
  return saveResults(figures, setup, formatReport(figures, options));
}

/** A run with a short warm-up does not aim for steady figures, so it waits less too. */
function settle({ warmUp: seconds }: BenchOptions): Promise<void> {
  return delay(Math.min(settleMsMax, 1_000 * seconds));
}

async function withToken(system: BenchSystem): Promise<BenchSystem> {
  return { ...system, token: await enablePermissions(system.urls[0] ?? "") };
}

async function measureAll(
  systems: readonly BenchSystem[],
  options: BenchOptions,
): Promise<Figures> {
  await settle(options);
  const idleMs = Math.min(idleMsMax, 1_000 * options.seconds);
  const initialUsages = systems.map(readUsages);
  await delay(idleMs);
  const idleUsages = systems.map(readUsages);
  await warmUp(systems, options.warmUp);
  const measurements: Measurement[] = [];
  for (const workload of options.loads)
    measurements.push(...(await measureLoad(systems, workload, options)));
  const loadedUsages = systems.map(readUsages);
  const members = systems.flatMap((subject, subjectIndex) =>
    subject.members.map(({ name }, position): MemberUsage => {
      const memberUsage = (usages: typeof idleUsages) => usages[subjectIndex]?.[position];
      const idleSeconds =
        (memberUsage(idleUsages)?.cpuSeconds ?? Number.NaN) -
        (memberUsage(initialUsages)?.cpuSeconds ?? 0);
      return {
        subject: subject.name,
        member: name,
        idleCpuPercent: (100_000 * idleSeconds) / idleMs,
        idleMiB: memberUsage(idleUsages)?.rssMiB ?? Number.NaN,
        loadedMiB: memberUsage(loadedUsages)?.rssMiB ?? Number.NaN,
      };
    }),
  );
  const failovers = await measureFailovers(
    systems,
    options.tls || options.token || options.production ? 0 : options.failovers,
  );
  return { measurements, failovers, members };
}

async function measureLoad(
  systems: readonly BenchSystem[],
  workload: Workload,
  options: BenchOptions,
): Promise<readonly Measurement[]> {
  // Only the first system, which is dstack-cluster, has the routes. The puts have not warmed up their code.
  const measured = isRouteWorkload(workload) ? systems.slice(0, 1) : systems;
  if (isRouteWorkload(workload)) await warmUp(measured, options.warmUp, workload);
  const measurements: Measurement[] = [];
  for (const connections of options.connections) {
    const step = { workload, connections, seconds: options.seconds };
    measurements.push(...(await measureAlternately(measured, step)));
  }
  return measurements;
}

async function measureFailovers(
  systems: readonly BenchSystem[],
  count: number,
): Promise<readonly Failovers[]> {
  const failovers: Failovers[] = [];
  for (const system of systems) {
    const milliseconds: number[] = [];
    for (let each = 0; each < count; each++) {
      milliseconds.push((await measureRecovery(system, kill)).unavailableMs);
    }
    const formattedTimes = milliseconds.map((each) => each.toFixed(0)).join(", ");
    if (count > 0) printError(`${system.name}, failover: ${formattedTimes} ms`);
    failovers.push({ subject: system.name, milliseconds });
  }
  return failovers;
}

async function runOverload(system: BenchSystem | undefined, setup: BenchSetup): Promise<Result> {
  const { seconds, warmUp, overload: times } = setup.options;
  if (system === undefined || times === null) throw new Error("there is nothing to overload");
  await settle(setup.options);
  const figures = await measureOverload(system, { seconds, warmUp, times });
  return saveResults({ overload: figures }, setup, formatOverload(figures));
}

/** Measures failures of the leader, outages, or both. */
async function runRecovery(
  setup: BenchSetup,
  systems: BenchSystem[],
  signal: AbortSignal,
): Promise<Result> {
  const { options, etcd, dataDir } = setup;
  const recovery =
    options.recovery === null
      ? undefined
      : await Promise.race([
          measureLeaderFailures(systems, options.recovery, setup),
          rejectOnAbort(signal),
        ]);
  // The outages start their own clusters.
  await Promise.all(systems.splice(0).map((system) => system.stop()));
  const sizes = options.outages ?? [];
  const outages =
    sizes.length === 0
      ? undefined
      : await runOutages({ sizes, etcd: etcd?.program ?? null, dataDir, signal });
  const reports = [recovery && formatRecovery(recovery), outages && formatOutages(outages)];
  return saveResults({ recovery, outages }, setup, reports.filter(Boolean).join("\n\n"));
}

async function measureLeaderFailures(
  systems: BenchSystem[],
  times: number,
  setup: BenchSetup,
): Promise<RecoveryFigures> {
  await startSystems(setup, systems);
  await settle(setup.options);
  await warmUp(systems, setup.options.warmUp);
  const measured = await measureRecoveries(systems, times, printError);
  const chains: RecoveryFigures["measured"][number][] = [];
  // After about twenty failovers in a row, members wait longer for each. So each condition gets a new cluster.
  for (const [index, condition] of setup.options.chains.entries()) {
    await Promise.all(systems.splice(0).map((system) => system.stop()));
    const dataDir = join(setup.dataDir, `chain-${index}`);
    await startSystems({ ...setup, etcd: null, dataDir }, systems);
    await settle(setup.options);
    const plan = { conditions: [condition], times };
    chains.push(...(await measureChainRecoveries(systems, plan, printError)));
  }
  return { times, measured, chains };
}

async function runComparison(
  setup: BenchSetup,
  etcd: string,
  signal: AbortSignal,
): Promise<Result> {
  const { options, dataDir } = setup;
  const figures = await compareProduction({
    ...options,
    etcd,
    dataDir,
    logDir,
    verifyOptions: localVerifyOptions(),
    signal,
  });
  const result = saveResults({ production: figures }, setup, formatComparison(figures));
  return withFailures(
    result,
    "rows",
    figures.failures.map(({ row }) => row),
  );
}

async function runServiceLoads(
  setup: BenchSetup,
  loads: readonly ServiceLoadName[],
  signal: AbortSignal,
): Promise<Result> {
  const { options, dataDir } = setup;
  const etcd = setup.etcd?.program ?? null;
  const figures = await runService({ ...options, loads, etcd, dataDir, logDir, signal });
  const result = saveResults({ service: figures }, setup, formatService(figures));
  return withFailures(
    result,
    "loads",
    figures.failures.map(({ load }) => load),
  );
}

function withFailures(result: Result, kind: string, names: readonly string[]): Result {
  if (names.length === 0) return result;
  const error = `these ${kind} failed: ${[...new Set(names)].join(", ")}`;
  return { ...result, exitCode: exitCodes.failure, document: { ...result.document, error } };
}

async function runEtcdTool(
  setup: BenchSetup,
  programs: { readonly program: string; readonly etcd: string },
  signal: AbortSignal,
): Promise<Result> {
  const { options, dataDir } = setup;
  const rows = await measureWithEtcdTool({ ...programs, rounds: options.rounds, dataDir, signal });
  return saveResults({ etcdTool: rows }, setup, columns(tabulateEtcdTool(rows)).join("\n"));
}

async function runRoundTrips(
  setup: BenchSetup,
  roundTripsMs: readonly number[],
  signal: AbortSignal,
): Promise<Result> {
  const { options, etcd, dataDir } = setup;
  const measurements = await measureRoundTrips({
    roundTripsMs,
    seconds: options.seconds,
    warmUp: options.warmUp,
    etcd: etcd?.program ?? null,
    dataDir,
    signal,
  });
  return saveResults({ roundTrips: measurements }, setup, formatRoundTrips(measurements));
}

async function runRpcCalls(
  setup: BenchSetup,
  minutes: number,
  signal: AbortSignal,
): Promise<Result> {
  const figures = await measureRpcCalls({ minutes, dataDir: setup.dataDir, signal });
  return saveResults({ rpcCalls: figures }, setup, formatRpcCalls(figures));
}

async function runAnchored(
  setup: BenchSetup,
  blockTimes: readonly number[],
  signal: AbortSignal,
): Promise<Result> {
  const rows = await measureAnchored({ blockTimes, dataDir: setup.dataDir, signal });
  return saveResults({ anchored: rows }, setup, columns(tabulateAnchored(rows)).join("\n"));
}

async function runStarts(setup: BenchSetup, rounds: number, signal: AbortSignal): Promise<Result> {
  const rows = await measureStarts(rounds, { dataDir: setup.dataDir, signal });
  return saveResults({ starts: rows }, setup, columns(tabulateStarts(rows)).join("\n"));
}

async function runScaleTests(
  setup: BenchSetup,
  parts: readonly Part[],
  signal: AbortSignal,
): Promise<Result> {
  const { options, etcd, dataDir } = setup;
  const { size, seconds, warmUp } = options;
  await mkdir(dataDir, { recursive: true });
  const figures = await runScale({
    parts,
    size,
    seconds,
    warmUp,
    etcd: etcd?.program ?? null,
    dataDir,
    logDir,
    signal,
  });
  const result = saveResults({ scale: figures }, setup, formatScale(figures));
  return withFailures(
    result,
    "parts",
    figures.failures.map(({ part }) => part),
  );
}

function saveResults(figures: object, { options, etcd }: BenchSetup, report: string): Result {
  const at = new Date().toISOString();
  const file = join(outputDir, `${at.replaceAll(":", "-")}.json`);
  const machine = { cores: cpus().length, cpu: cpus()[0]?.model ?? "unknown" };
  const node = process.version;
  const manifest = readFileSync(new URL("../../../package.json", import.meta.url), "utf8");
  const { version: release } = JSON.parse(manifest) as { readonly version: string };
  const etcdVersion = etcd?.version ?? null;
  const document = { at, release, machine, node, etcdVersion, options, ...figures };
  writeFileSync(file, `${JSON.stringify(document, null, 2)}\n`);
  const baseline = etcd === null ? "" : `${describeEtcdVersion(etcd.version)}\n`;
  const text = `\n${report}\n\n${baseline}written to ${file}`;
  return { exitCode: exitCodes.success, document: { file, ...document }, text };
}
