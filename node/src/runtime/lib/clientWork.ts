/**
 * Schedules all of the main thread's work for clients. This work gets a few milliseconds in each turn of the event
 * loop, however much clients request.
 *
 * The same thread responds to the other members, which consider a silent leader dead. So long tasks run in steps, a few
 * per turn, and a task that cannot be split starts only while the current turn has time left. Members' messages and
 * heartbeats are handled between two turns.
 *
 * Short tasks come before long tasks, but long tasks still get a time slice in every turn. Most slices go to the oldest
 * long task: if all had equal shares, large reads that arrived together would all time out.
 */
import type { Steps } from "../../store/steps.ts";

/** Maximum time for clients in one turn of the event loop. */
export const clientMsMax = 10;

export type ClientWork = {
  /**
   * Runs work that cannot be split. A nested call counts as part of the enclosing work.
   *
   * @returns the result if this turn has time left, or else a promise of the result
   */
  run<Result>(work: () => Result): Result | Promise<Result>;
  /** Like `run`, but never in this turn: for work that nobody waits for. */
  runLater<Result>(work: () => Result): Promise<Result>;
  /** Like `run`, for long work. */
  runSteps<Result>(steps: Steps<Result>): Result | Promise<Result>;
  /** Whether work that is passed now begins before the call returns. */
  hasTime(): boolean;
};

export type ClientWorkOptions = {
  readonly msMax: number;
  /** The time slice of one long task, before the next task gets to run. */
  readonly sliceMs: number;
  readonly nowMs: () => number;
  /** Calls back in the next turn of the event loop. */
  readonly inNextTurn: (runTurn: () => void) => void;
};

/**
 * The number of time slices in a round. The oldest long task gets all but one of them. The other long tasks take turns
 * at the remaining slice, so that no task starves.
 */
const slicesInRound = 4;

/** Does some of the work. @returns whether it is finished */
type Slice = () => boolean;

export function createClientWork({
  msMax,
  sliceMs,
  nowMs,
  inNextTurn,
}: ClientWorkOptions): ClientWork {
  const shortQueue: Slice[] = [];
  /** Long tasks, oldest first. */
  const longQueue: Slice[] = [];
  let longSliceCount = 0;
  /** Index in `longQueue` of the task that last got the round-robin slice. */
  let roundRobinIndex = 0;
  let usedMs = 0;
  let isRunning = false;
  let isNextTurnDue = false;

  const hasTime = (): boolean => usedMs < msMax;

  function scheduleNextTurn(): void {
    if (isNextTurnDue) return;
    isNextTurnDue = true;
    inNextTurn(runTurn);
  }

  function runTurn(): void {
    isNextTurnDue = false;
    usedMs = 0;
    runLongSlice();
    while (hasTime() && (runShortSlice() || runLongSlice()));
    if (shortQueue.length + longQueue.length > 0) scheduleNextTurn();
  }

  function runShortSlice(): boolean {
    const slice = shortQueue.shift();
    if (slice === undefined) return false;
    if (!slice()) longQueue.push(slice);
    return true;
  }

  function runLongSlice(): boolean {
    longSliceCount += 1;
    const isRoundRobinSlice = longSliceCount % slicesInRound === 0 && longQueue.length > 1;
    if (isRoundRobinSlice) roundRobinIndex = (roundRobinIndex % (longQueue.length - 1)) + 1;
    const index = isRoundRobinSlice ? roundRobinIndex : 0;
    const slice = longQueue[index];
    if (slice === undefined) return false;
    if (!slice()) return true;
    longQueue.splice(index, 1);
    if (index <= roundRobinIndex) roundRobinIndex = Math.max(0, roundRobinIndex - 1);
    return true;
  }

  function runTimed<Result>(work: () => Result): Result {
    if (isRunning) return work();
    const sinceMs = nowMs();
    isRunning = true;
    try {
      return work();
    } finally {
      isRunning = false;
      usedMs += nowMs() - sinceMs;
      // A call that takes microseconds should not wake the loop again.
      if (usedMs > msMax / 10) scheduleNextTurn();
    }
  }

  function enqueue<Result>(
    queue: Slice[],
    work: () => Done<Result | Promise<Result>> | null,
  ): Promise<Result> {
    scheduleNextTurn();
    return new Promise((resolve, reject) => {
      queue.push(() => {
        try {
          const done = runTimed(work);
          if (done !== null) resolve(done.result);
          return done !== null;
        } catch (error) {
          reject(error);
          return true;
        }
      });
    });
  }

  function run<Result>(work: () => Result): Result | Promise<Result> {
    return isRunning || hasTime() ? runTimed(work) : runLater(work);
  }

  function runLater<Result>(work: () => Result): Promise<Result> {
    return enqueue(shortQueue, () => ({ result: work() }));
  }

  function runSteps<Result>(steps: Steps<Result>): Result | Promise<Result> {
    const slice = (): Done<Result | Promise<Result>> | null => {
      const endMs = nowMs() + sliceMs;
      do {
        const next = steps.next();
        if (next.done === true) return { result: next.value };
        // The remaining steps are queued as a new task, so that no other task waits for the disk.
        if (next.value instanceof Promise)
          return { result: next.value.then(() => runSteps(steps)) };
      } while (nowMs() < endMs);
      return null;
    };
    // Queue the task as short, because it is not yet known whether it is long.
    if (!hasTime()) return enqueue(shortQueue, slice);
    const done = runTimed(slice);
    return done === null ? enqueue(longQueue, slice) : done.result;
  }

  return { run, runLater, runSteps, hasTime };
}

type Done<Result> = { readonly result: Result };

/** A single scheduler for the whole process, as there is only one event loop. */
export const clientWork = createClientWork({
  msMax: clientMsMax,
  sliceMs: 2,
  nowMs: () => performance.now(),
  inNextTurn: setImmediate,
});
