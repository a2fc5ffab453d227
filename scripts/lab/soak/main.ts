/**
 * A soak test: runs a cluster under a steady load, and samples it at intervals. It finds problems that take hours to
 * show: growing memory, handles, files or latency, and lost writes.
 */
import { createWriteStream, rmSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { findBasePort } from "../../clusterAccess/ports.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { withProgress } from "../../lib/progress.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import type { Cluster } from "../../local/clusterType.ts";
import { startCluster } from "../../local/launch.ts";
import { parseSoakOptions, type SoakOptions } from "./cli.ts";
import { createCounterClient, startLoad } from "./load.ts";
import { formatReport } from "./report.ts";
import { sampleNode } from "./sampler.ts";
import { type Sample, series } from "./series.ts";
import { analyzeSamples, auditWrites, computeWarmUpSeconds, hasPassed } from "./verdict.ts";

const settleMs = 60_000;
const serveTimeoutMs = 60_000;
const secondsPerHour = 3_600;
const msPerSecond = 1_000;
const msPerMinute = 60_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseSoakOptions(args);
  const interrupted = abortOnSignal();
  const dataDir = join(options.out, "cluster");
  await mkdir(options.out, { recursive: true });
  const { nodes: nodeCount } = options;
  const basePort = options.basePort ?? (await findBasePort(nodeCount));
  await using cluster = await startCluster(
    { dataDir, basePort, nodeCount, report: printLine },
    interrupted,
  );
  const result = await withProgress("Running the load", soak(cluster, options, interrupted));
  await cluster.stop();
  // After a failure, the nodes' logs are kept: they say what went wrong.
  if (result.exitCode === exitCodes.success) rmSync(dataDir, { recursive: true, force: true });
  return result;
}

async function soak(
  cluster: Cluster,
  options: SoakOptions,
  interrupted: AbortSignal,
): Promise<Result> {
  const urls = () => cluster.nodes.map(({ url }) => url);
  const { value: before } = await createCounterClient(urls()).call("GET /counter");
  const load = startLoad(urls, options.clients);
  const runAbort = new AbortController();
  const signal = AbortSignal.any([interrupted, runAbort.signal]);
  const startedMs = performance.now();
  const elapsedSeconds = () => (performance.now() - startedMs) / msPerSecond;
  const backgroundTasks = Promise.all([
    keepSampling(cluster, options, elapsedSeconds, signal),
    keepRestarting(cluster, options.restarts, signal),
  ]);
  // A failure of sampling or restarting ends the run. The error is thrown where `backgroundTasks` is awaited.
  backgroundTasks.catch(() => runAbort.abort());
  const durationMs = options.hours * secondsPerHour * msPerSecond;
  await delay(durationMs, undefined, { signal }).catch(() => printError("\nending early"));
  runAbort.abort();
  const [samples, restarts] = await backgroundTasks;
  const seconds = elapsedSeconds();
  await cluster.waitUntilServing(serveTimeoutMs);
  const outcome = await load.stop(settleMs);
  const { value: after } = await createCounterClient(urls()).call("GET /counter");
  const writeAudit = auditWrites(outcome, before, after);
  const warmUpSeconds = computeWarmUpSeconds(seconds);
  const findings = analyzeSamples(samples, warmUpSeconds);
  const run = { seconds, warmUpSeconds, samples: samples.length, restarts };
  const report = formatReport(run, findings, writeAudit);
  writeFileSync(join(options.out, "report.txt"), `${report}\n`);
  const exitCode = hasPassed(findings, writeAudit) ? exitCodes.success : exitCodes.failure;
  const drifts = findings.map((each) => ({ ...each, growthMax: series[each.name].growthMax }));
  const document = { folder: options.out, ...run, writes: writeAudit, series: drifts };
  return { exitCode, document, text: `\n${report}\n\nsamples are in ${options.out}` };
}

async function keepSampling(
  cluster: Cluster,
  { out, sampleEvery }: SoakOptions,
  elapsedSeconds: () => number,
  signal: AbortSignal,
): Promise<readonly Sample[]> {
  const file = createWriteStream(join(out, "samples.jsonl"));
  const samples: Sample[] = [];
  while (!signal.aborted) {
    const seconds = elapsedSeconds();
    const newSamples = await Promise.all(cluster.nodes.map((node) => sampleNode(node, seconds)));
    samples.push(...newSamples);
    for (const sample of newSamples) file.write(`${JSON.stringify(sample)}\n`);
    const nextSampleInMs = (seconds + sampleEvery - elapsedSeconds()) * msPerSecond;
    await delay(Math.max(0, nextSampleInMs), undefined, { signal }).catch(() => undefined);
  }
  await new Promise((resolve) => file.end(resolve));
  return samples;
}

/** The first Ctrl-C ends the run and prints its report. A second Ctrl-C ends the process. */
function abortOnSignal(): AbortSignal {
  const abort = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => abort.abort(new Error(`ended by ${signal}`)));
  }
  return abort.signal;
}

/**
 * Restarts the nodes in turn, and waits until each node serves again before it restarts the next.
 *
 * @param everyMinutes the interval; null disables restarts
 * @returns the number of restarts, once `signal` is aborted
 * @throws StartError if a node does not come back
 */
async function keepRestarting(
  cluster: Cluster,
  everyMinutes: number | null,
  signal: AbortSignal,
): Promise<number> {
  if (everyMinutes === null) return 0;
  let restarts = 0;
  for (;;) {
    await delay(everyMinutes * msPerMinute, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return restarts;
    const positions = cluster.positions();
    const position = positions[restarts % positions.length] ?? 0;
    await cluster.kill(position, "SIGTERM");
    await cluster.restart(position);
    await cluster.waitUntilServing(serveTimeoutMs, [position]);
    restarts += 1;
  }
}
