/**
 * A soak test: runs a cluster under a steady load, and samples it at intervals. It finds problems that take hours to
 * show: growing memory, handles, files or latency, and lost writes.
 */
import { createWriteStream, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeFolder } from "../../../node/src/folder.ts";
import { createCounterClient, startLoad } from "../../lab/soak/load.ts";
import { sampleNode } from "../../lab/soak/sampler.ts";
import { type Sample, series } from "../../lab/soak/series.ts";
import {
  analyzeSamples,
  auditWrites,
  computeWarmUpSeconds,
  hasPassed,
} from "../../lab/soak/verdict.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import type { Cluster } from "../../local/clusterType.ts";
import { startCluster } from "../../local/launch.ts";
import { findBasePort } from "../../target/ports.ts";
import { parseSoakOptions, type SoakOptions } from "./cli.ts";
import { formatReport } from "./report.ts";

const settleMs = 60_000;
const serveMs = 60_000;
const secondsPerHour = 3_600;
const msPerSecond = 1_000;
const msPerMinute = 60_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseSoakOptions(args);
  const interrupted = abortOnSignal();
  const dataDir = join(options.out, "cluster");
  await makeFolder(options.out);
  let cluster: Cluster | null = null;
  try {
    const { nodes: nodeCount } = options;
    const basePort = options.basePort ?? (await findBasePort(nodeCount));
    cluster = await startCluster({ dataDir, basePort, nodeCount, report: printLine }, interrupted);
    const result = await soak(cluster, options, interrupted);
    await cluster.stop();
    // After a failure, the nodes' logs are kept: they say what went wrong.
    if (result.exitCode === exitCodes.done) rmSync(dataDir, { recursive: true, force: true });
    return result;
  } finally {
    await cluster?.stop();
  }
}

async function soak(
  cluster: Cluster,
  options: SoakOptions,
  interrupted: AbortSignal,
): Promise<Result> {
  const urls = () => cluster.nodes.map(({ url }) => url);
  const { value: before } = await createCounterClient(urls()).call("GET /counter");
  const load = startLoad(urls, options.clients);
  const ending = new AbortController();
  const signal = AbortSignal.any([interrupted, ending.signal]);
  const startedMs = performance.now();
  const sinceStart = () => (performance.now() - startedMs) / msPerSecond;
  const watching = Promise.all([
    keepSampling(cluster, options, sinceStart, signal),
    keepRestarting(cluster, options.restarts, signal),
  ]);
  // A failure there ends the run. It is thrown where `watching` is awaited.
  watching.catch(() => ending.abort());
  const durationMs = options.hours * secondsPerHour * msPerSecond;
  await delay(durationMs, undefined, { signal }).catch(() => printError("\nending early"));
  ending.abort();
  const [samples, restarts] = await watching;
  const seconds = sinceStart();
  await cluster.waitUntilServing(serveMs);
  const outcome = await load.stop(settleMs);
  const { value: after } = await createCounterClient(urls()).call("GET /counter");
  const accounts = auditWrites(outcome, before, after);
  const warmUpSeconds = computeWarmUpSeconds(seconds);
  const findings = analyzeSamples(samples, warmUpSeconds);
  const run = { seconds, warmUpSeconds, samples: samples.length, restarts };
  const report = formatReport(run, findings, accounts);
  writeFileSync(join(options.out, "report.txt"), `${report}\n`);
  const exitCode = hasPassed(findings, accounts) ? exitCodes.done : exitCodes.notDone;
  const drifts = findings.map((each) => ({ ...each, growthMax: series[each.name].growthMax }));
  const document = { folder: options.out, ...run, writes: accounts, series: drifts };
  return { exitCode, document, text: `\n${report}\n\nsamples are in ${options.out}` };
}

async function keepSampling(
  cluster: Cluster,
  { out, sampleEvery }: SoakOptions,
  sinceStart: () => number,
  signal: AbortSignal,
): Promise<readonly Sample[]> {
  const file = createWriteStream(join(out, "samples.jsonl"));
  const samples: Sample[] = [];
  while (!signal.aborted) {
    const seconds = sinceStart();
    const taken = await Promise.all(cluster.nodes.map((node) => sampleNode(node, seconds)));
    samples.push(...taken);
    for (const sample of taken) file.write(`${JSON.stringify(sample)}\n`);
    const dueInMs = (seconds + sampleEvery - sinceStart()) * msPerSecond;
    await delay(Math.max(0, dueInMs), undefined, { signal }).catch(() => undefined);
  }
  await new Promise((resolve) => file.end(resolve));
  return samples;
}

/** The first Ctrl-C ends the run with its report, the second ends the process. */
function abortOnSignal(): AbortSignal {
  const abort = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => abort.abort(new Error(`ended by ${signal}`)));
  }
  return abort.signal;
}

/**
 * Restarts one node after another. Each serves again before the next restart.
 *
 * @param everyMinutes null: none
 * @returns the number of restarts, once `signal` has ended them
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
    await cluster.waitUntilServing(serveMs, [position]);
    restarts += 1;
  }
}
