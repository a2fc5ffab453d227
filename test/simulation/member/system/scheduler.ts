/**
 * Runs several simulated processes in one real one, on simulated time.
 *
 * One task runs at a time, and the promises that it settles run before the next. They belong to the same process,
 * because processes share no promises: they only post tasks to each other. A process that computes or waits for its
 * disk is ahead of the others' time, and its next task waits until they have caught up.
 */
import { createRandom, type Random } from "../../../../scripts/lib/random.ts";
import { createQueue } from "../../queue.ts";

export type Process = {
  readonly name: string;
  readonly startedMs: number;
  /** The time that passes with each reading of the monotonic clock. It stands for the work in between. */
  readonly stepMs: number;
  readonly wallClock: { errorMs: number };
  /** It runs no task before this time. */
  busyUntilMs: number;
  /** Infinity while it lives. What it did at a later time is undone. */
  endedMs: number;
  readonly waiting: (() => void)[];
};

const realSetImmediate = setImmediate;
/** Node.js runs promises between two immediates, and returns to its event loop only after all that are due. */
const tasksPerTurn = 256;

let queue = createQueue();
let seeded = createRandom(0);
let trace: string[] | null = null;
let stop: (error?: unknown) => void = () => undefined;

/** The clients, the network, the chain and the oracle. Its work takes no time. */
export const outside = createProcess({
  name: "",
  stepMs: 0,
  wallClock: { errorMs: 0 },
});
let current = outside;

export function createProcess(options: Pick<Process, "name" | "stepMs" | "wallClock">): Process {
  return {
    ...options,
    startedMs: queue.nowMs(),
    busyUntilMs: 0,
    endedMs: Number.POSITIVE_INFINITY,
    waiting: [],
  };
}

export function currentProcess(): Process {
  return current;
}

export function isAlive({ endedMs }: Process): boolean {
  return endedMs === Number.POSITIVE_INFINITY;
}

/** The only source of randomness in a run. */
export function random(): Random {
  return seeded;
}

/** Milliseconds since the run began, as far as the current process has got. */
export function nowMs(): number {
  return Math.max(queue.nowMs(), current.busyUntilMs);
}

/** Blocks the current process. */
export function spend(durationMs: number): void {
  current.busyUntilMs = nowMs() + durationMs;
}

export function post(receiver: Process, delayMs: number, task: () => void): void {
  const sender = current;
  const sentMs = nowMs();
  queue.after(sentMs - queue.nowMs() + delayMs, () => {
    if (sender.endedMs < sentMs || !isAlive(receiver)) return;
    if (receiver.waiting.push(task) === 1) runWaiting(receiver);
  });
}

function runWaiting(process: Process): void {
  if (!isAlive(process)) return;
  const task = process.busyUntilMs <= queue.nowMs() ? process.waiting.shift() : undefined;
  if (process.waiting.length > 0) {
    // The addition makes up for rounding.
    queue.after(process.busyUntilMs - queue.nowMs() + 1e-6, () => runWaiting(process));
  }
  current = process;
  task?.();
}

export function sleep(durationMs: number): Promise<void> {
  return new Promise((resolve) => post(current, durationMs, resolve));
}

/** Adds a line to the trace, if one is kept. */
export function note(line: () => string): void {
  trace?.push(`${nowMs().toFixed(1).padStart(9)}  ${current.name.padEnd(3)} ${line()}`);
}

/** Ends the run with an error. */
export function fail(error: unknown): void {
  stop(error);
}

/** Runs `main` as the outside, until it ends or a task throws. Only one run can be in progress. */
export function runSimulated(
  { seed, lines }: { readonly seed: number; readonly lines: string[] | null },
  main: () => Promise<void>,
): Promise<void> {
  queue = createQueue();
  seeded = createRandom(seed);
  trace = lines;
  current = outside;
  outside.busyUntilMs = 0;
  outside.waiting.length = 0;
  return new Promise((resolve, reject) => {
    let ending: { readonly error: unknown } | null = null;
    stop = (error) => {
      ending ??= { error };
    };

    function runTask(): void {
      try {
        if (ending === null) queue.runNext(Number.MAX_SAFE_INTEGER);
      } catch (error) {
        stop(error);
      }
    }

    function runTurn(): void {
      if (ending === null) {
        for (let count = 0; count < tasksPerTurn; count += 1) realSetImmediate(runTask);
        realSetImmediate(runTurn);
      } else if (ending.error === undefined) resolve();
      else reject(ending.error);
    }

    post(outside, 0, () => void main().then(() => stop(), stop));
    runTurn();
  });
}
