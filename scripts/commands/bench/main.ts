/**
 * Measures dstack-cluster, and etcd in turns with it. Members, load generator and measuring program
 * share the cores and the disk of this machine, so figures compare only within one run. Nothing
 * here judges a figure.
 */
import { rmSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeFolder } from "../../../node/src/folder.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { complain } from "../../lib/terminal.ts";
import { type BenchOptions, parseBenchOptions } from "./cli.ts";
import { findEtcd, startEtcd } from "./etcd.ts";
import { enablePermissions } from "./gateway.ts";
import { startOurs } from "./ours.ts";
import { measureOverload } from "./overload/measure.ts";
import { reportOverload } from "./overload/report.ts";
import { kill } from "./recovery/faults.ts";
import { measureRecoveries, measureRecovery } from "./recovery/measure.ts";
import { reportRecovery } from "./recovery/report.ts";
import { type Failovers, type Figures, type MemberUse, reportOf } from "./report.ts";
import type { Subject } from "./subject.ts";
import { combine, type Measurement, measure, type Step, usagesOf } from "./throughput.ts";

const outputDir = resolve(".bench");
/** Each load is run this often when two subjects take turns: A B B A A B. */
const roundsInTurns = 3;
/** Wait after the start, before a member counts as idle. */
const settleMs = 5_000;
const idleMs = 5_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseBenchOptions(args);
  const dataDir = join(outputDir, `data-${process.pid}`);
  const subjects: Subject[] = [];
  try {
    return await Promise.race([run(options, dataDir, subjects), interruption()]);
  } finally {
    await Promise.all(subjects.map((subject) => subject.stop()));
    rmSync(dataDir, { recursive: true, force: true });
  }
}

/** @param subjects is given those that must be stopped */
async function run(options: BenchOptions, dataDir: string, subjects: Subject[]): Promise<Result> {
  const etcd = options.vsEtcd ? findEtcd(pathVariable()) : null;
  await makeFolder(dataDir);
  const inPath = options.recovery !== null;
  const { tls } = options;
  subjects.push(await startOurs(join(dataDir, "ours"), { inPath, tls }));
  if (options.overload !== null) return await overload(subjects[0], options);
  if (etcd !== null) subjects.push(await startEtcd(etcd, join(dataDir, "etcd"), { inPath, tls }));
  if (options.recovery !== null) return await recovery(subjects, options.recovery, options);
  const measured = options.token ? await Promise.all(subjects.map(withToken)) : subjects;
  const figures = await measureAll(measured, options);
  return keep(figures, options, reportOf(figures));
}

async function withToken(subject: Subject): Promise<Subject> {
  return { ...subject, token: await enablePermissions(subject.urls[0] ?? "") };
}

async function measureAll(subjects: readonly Subject[], options: BenchOptions): Promise<Figures> {
  await delay(settleMs);
  const before = subjects.map(usagesOf);
  await delay(idleMs);
  const idle = subjects.map(usagesOf);
  await warmUp(subjects, options);
  const measurements: Measurement[] = [];
  for (const step of stepsOf(options)) measurements.push(...(await inTurns(subjects, step)));
  const loaded = subjects.map(usagesOf);
  const members = subjects.flatMap((subject, subjectIndex) =>
    subject.members.map(({ name }, position): MemberUse => {
      const at = (usages: typeof idle) => usages[subjectIndex]?.[position];
      const idleSeconds = (at(idle)?.cpuSeconds ?? Number.NaN) - (at(before)?.cpuSeconds ?? 0);
      return {
        subject: subject.name,
        member: name,
        idleCpuPercent: (100_000 * idleSeconds) / idleMs,
        idleMiB: at(idle)?.rssMiB ?? Number.NaN,
        loadedMiB: at(loaded)?.rssMiB ?? Number.NaN,
      };
    }),
  );
  const failovers = await failoversOf(
    subjects,
    options.tls || options.token ? 0 : options.failovers,
  );
  return { measurements, failovers, members };
}

async function warmUp(subjects: readonly Subject[], { warmUp: seconds }: BenchOptions) {
  const step: Step = { workload: "put", connections: 64, seconds };
  for (const subject of subjects) await measure(subject, step);
}

function stepsOf({ loads, connections, seconds }: BenchOptions): readonly Step[] {
  return loads.flatMap((workload) =>
    connections.map((each) => ({ workload, connections: each, seconds })),
  );
}

async function inTurns(subjects: readonly Subject[], step: Step): Promise<readonly Measurement[]> {
  const rounds = subjects.length > 1 ? roundsInTurns : 1;
  const measured: Measurement[][] = subjects.map(() => []);
  for (let round = 0; round < rounds; round++) {
    const turns = [...subjects.entries()];
    // Other work on the machine changes slowly, so no subject may always come first.
    for (const [position, subject] of round % 2 === 0 ? turns : turns.reverse()) {
      const measurement = await measure(subject, step);
      measured[position]?.push(measurement);
      const { workload, connections } = step;
      const perSecond = measurement.perSecond.toFixed(0);
      complain(`${subject.name}, ${workload}, ${connections} connections: ${perSecond}/s`);
    }
  }
  return measured.map(combine);
}

async function failoversOf(
  subjects: readonly Subject[],
  count: number,
): Promise<readonly Failovers[]> {
  const failovers: Failovers[] = [];
  for (const subject of subjects) {
    const milliseconds: number[] = [];
    for (let each = 0; each < count; each++) {
      milliseconds.push((await measureRecovery(subject, kill)).unavailableMs);
    }
    const list = milliseconds.map((each) => each.toFixed(0)).join(", ");
    if (count > 0) complain(`${subject.name}, failover: ${list} ms`);
    failovers.push({ subject: subject.name, milliseconds });
  }
  return failovers;
}

async function overload(subject: Subject | undefined, options: BenchOptions): Promise<Result> {
  const { seconds, warmUp, overload: times } = options;
  if (subject === undefined || times === null) throw new Error("there is nothing to overload");
  await delay(settleMs);
  const figures = await measureOverload(subject, { seconds, warmUp, times });
  return keep({ overload: figures }, options, reportOverload(figures));
}

async function recovery(
  subjects: readonly Subject[],
  times: number,
  options: BenchOptions,
): Promise<Result> {
  await delay(settleMs);
  await warmUp(subjects, options);
  const figures = { times, measured: await measureRecoveries(subjects, times, complain) };
  return keep({ recovery: figures }, options, reportRecovery(figures));
}

function keep(figures: object, options: BenchOptions, report: string): Result {
  const at = new Date().toISOString();
  const file = join(outputDir, `${at.replaceAll(":", "-")}.json`);
  const machine = { cores: cpus().length, cpu: cpus()[0]?.model ?? "unknown" };
  const node = process.version;
  const document = { at, machine, node, options, ...figures };
  writeFileSync(file, `${JSON.stringify(document, null, 2)}\n`);
  const text = `\n${report}\n\nwritten to ${file}`;
  return { exitCode: exitCodes.done, document: { file, ...document }, text };
}

/** Rejects at Ctrl-C, which leaves no process and no data behind. */
function interruption(): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => reject(new Error(`ended by ${signal}`)));
  }
  return promise;
}

function pathVariable(): string | undefined {
  const { PATH: path } = process.env;
  return path;
}
