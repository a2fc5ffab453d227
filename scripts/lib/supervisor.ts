/** Starts named services, tracks their processes, reports unexpected exits, and stops them all. */
import { statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { type Child, type Command, describeExit, type ExitStatus, run } from "./child.ts";
import { StartError } from "./failure.ts";
import type { ProcessIdentity } from "./identity.ts";
import { lastLines } from "./logLines.ts";

export type Service = {
  readonly name: string;
  readonly command: Command;
  /** The exit code with which the process requests a restart, or `null` if it never requests one. */
  readonly restartCode: number | null;
  /** Whether it is restarted after every failure, as Docker does with `restart: on-failure`. */
  readonly restartsOnFailure?: boolean;
  /** The command with which a user can restart this service while the other services run, if there is one. */
  readonly restartCommand?: string;
};

/** A process with its service's name, so that processes other than its parent can identify it. */
export type RecordedProcess = ProcessIdentity & { readonly name: string };

export type Supervisor = {
  /** @throws StartError if the program cannot be run or the service runs already */
  start(service: Service): Promise<void>;
  signal(name: string, signal: NodeJS.Signals): void;
  /** From now on, unexpected exits are reported. Until then, use `requireRunning`. */
  reportExits(): void;
  /** From now on, an exit of this service is not reported, and the service is not restarted. */
  expectExit(name: string): void;
  /** From now on, nothing is started or restarted. */
  close(): void;
  /** Ends services within `graceMs`: SIGTERM first, SIGKILL at the end of that time. */
  stop(names: readonly string[], graceMs: number): Promise<void>;
  /** Resolves once the service's process has exited, for whatever reason. */
  waitForExit(name: string): Promise<void>;
  isRunning(name: string): boolean;
  /** @throws StartError with the last lines of its log if the service has ended */
  requireRunning(name: string): void;
  processes(): readonly RecordedProcess[];
};

export type SupervisorEvents = {
  /** Called when a process was started or has ended: `processes()` has changed. */
  readonly onProcessesChanged: () => void;
  readonly report: (line: string) => void;
};

type Entry = {
  /** The size of the log before this process began to write to it. */
  readonly logOffset: number;
  readonly service: Service;
  readonly child: Child;
  readonly startedMs: number;
  /** How long this process's start was delayed, after the failure of the previous one. */
  readonly backoffMs: number;
  isExitExpected: boolean;
};

const restartsMax = 5;
const restartWindowMs = 60_000;
/** As in Docker, the delay doubles with each failure, unless the process has run for `resetAfterMs`. */
const backoff = { firstMs: 100, maxMs: 60_000, resetAfterMs: 10_000 };

export function createSupervisor(events: SupervisorEvents): Supervisor {
  const entries = new Map<string, Entry>();
  const mayRestart = createRestartLimiter();
  let reportsExits = false;
  let closed = false;

  async function start(service: Service, backoffMs = 0): Promise<void> {
    if (closed) throw new StartError(`${service.name} was not started: the cluster is stopping`);
    if (findRunning(service.name) !== null)
      throw new StartError(`${service.name} is already running`);
    const logOffset = statSync(service.command.logFile, { throwIfNoEntry: false })?.size ?? 0;
    const child = await run(service.command);
    const entry: Entry = {
      service,
      child,
      logOffset,
      startedMs: performance.now(),
      backoffMs,
      isExitExpected: closed,
    };
    if (closed) entry.child.signal("SIGKILL");
    entries.set(service.name, entry);
    events.onProcessesChanged();
    void entry.child.exited.then((exitStatus) => onExit(entry, exitStatus));
  }

  async function onExit(entry: Entry, exitStatus: ExitStatus): Promise<void> {
    events.onProcessesChanged();
    if (entry.isExitExpected) return;
    if (entry.service.restartsOnFailure && exitStatus.code !== 0) return await restartLater(entry);
    const { name, restartCode } = entry.service;
    if (exitStatus.code !== null && exitStatus.code === restartCode && mayRestart(name)) {
      events.report(`${name} was replaced by a newer boot of its member; starting it again`);
      await start(entry.service).catch((error: Error) => events.report(error.message));
      return;
    }
    if (!reportsExits) return;
    events.report(describeUnexpectedExit(entry, exitStatus, true));
  }

  async function restartLater(entry: Entry): Promise<void> {
    const { service, startedMs } = entry;
    const lastMs = performance.now() - startedMs < backoff.resetAfterMs ? entry.backoffMs : 0;
    const backoffMs = Math.min(Math.max(2 * lastMs, backoff.firstMs), backoff.maxMs);
    await delay(backoffMs, undefined, { ref: false });
    if (closed || entry.isExitExpected || entries.get(service.name) !== entry) return;
    await start(service, backoffMs).catch((error: Error) => events.report(error.message));
    // It was stopped while its process was being created.
    if (entry.isExitExpected) await stop([service.name], 0);
  }

  function findRunning(name: string): Entry | null {
    const entry = entries.get(name);
    return entry === undefined || entry.child.exitStatus() !== null ? null : entry;
  }

  async function stop(names: readonly string[], graceMs: number): Promise<void> {
    for (const [name, entry] of entries) if (names.includes(name)) entry.isExitExpected = true;
    const runningEntries = names.map(findRunning).filter((entry) => entry !== null);
    for (const entry of runningEntries) {
      entry.child.signal("SIGTERM");
      entry.child.signal("SIGCONT");
    }
    await killAfterGrace(runningEntries, graceMs);
  }

  return {
    start: (service) => start(service),
    stop,
    reportExits() {
      reportsExits = true;
    },
    expectExit(name) {
      const entry = findRunning(name);
      if (entry !== null) entry.isExitExpected = true;
    },
    close() {
      closed = true;
    },
    signal(name, signal) {
      const entry = findRunning(name);
      if (entry === null) throw new StartError(`${name} is not running`);
      if (signal === "SIGKILL" || signal === "SIGTERM") entry.isExitExpected = true;
      entry.child.signal(signal);
    },
    async waitForExit(name) {
      await entries.get(name)?.child.exited;
    },
    isRunning: (name) => findRunning(name) !== null,
    requireRunning(name) {
      const entry = entries.get(name);
      const exitStatus = entry?.child.exitStatus();
      if (entry && exitStatus)
        throw new StartError(describeUnexpectedExit(entry, exitStatus, reportsExits));
    },
    processes: () => [...entries.values()].filter(isLive).map(toRecord),
  };
}

function isLive({ child }: Entry): boolean {
  return child.exitStatus() === null;
}

function toRecord({ service, child }: Entry): RecordedProcess {
  return { name: service.name, ...child.identity };
}

/**
 * If a boot is replaced repeatedly, a second copy of the node is running somewhere. The limit stops the two copies from
 * replacing each other forever.
 */
function createRestartLimiter(): (name: string) => boolean {
  const restarts = new Map<string, readonly number[]>();
  return (name) => {
    const nowMs = performance.now();
    const recent = (restarts.get(name) ?? []).filter((atMs) => nowMs - atMs < restartWindowMs);
    restarts.set(name, [...recent, nowMs]);
    return recent.length < restartsMax;
  };
}

async function killAfterGrace(runningEntries: readonly Entry[], graceMs: number): Promise<void> {
  const allEnded = Promise.all(runningEntries.map(({ child }) => child.exited));
  const abort = new AbortController();
  const graceOver = delay(graceMs, undefined, { signal: abort.signal }).catch(() => undefined);
  await Promise.race([allEnded, graceOver]);
  abort.abort();
  for (const { child } of runningEntries) child.signal("SIGKILL");
  await allEnded;
}

/**
 * @param areOthersRunning whether the other services keep running. If false, the cluster's start fails, and the service cannot
 * be restarted by itself.
 */
function describeUnexpectedExit(
  { service: { name, command, restartCommand }, logOffset }: Entry,
  exitStatus: ExitStatus,
  areOthersRunning: boolean,
): string {
  const { logFile } = command;
  const restartAdvice = areOthersRunning
    ? `${restartCommand} starts it again`
    : "fix that, and start again";
  const remedy = restartCommand === undefined ? "" : `; ${restartAdvice}`;
  const summary = `${name} ${describeExit(exitStatus)}${remedy}`;
  // The log of a process that was killed from outside does not say why.
  const lines = exitStatus.signal === null ? lastLines(logFile, logOffset) : [];
  return [`${summary}; its log is ${logFile}`, ...lines.map((line) => `  ${line}`)].join("\n");
}
