/**
 * All work of the main thread for clients. It gets some milliseconds in each turn of the event
 * loop, however much clients request.
 *
 * The same thread responds to the other members, which consider a silent leader dead. So long work runs in steps, a few per
 * turn, and work that cannot be split starts only while the current turn has time left. Messages and heartbeats of
 * members are handled between two turns.
 *
 * Short work comes before long work, but long work still gets a slice of every turn. Most slices go to the oldest long
 * work: if all had equal shares, large reads that came together would all reach their time limit.
 */
import type { Steps } from "../../store/steps.ts";

/** Maximum time for clients in one turn of the event loop. */
export const clientMsMax = 10;

export type ClientWork = {
  /**
   * Runs work that cannot be split. Within other such work, it counts as a part of that.
   *
   * @returns its result if this turn has time left, or else a promise of it
   */
  run<Result>(work: () => Result): Result | Promise<Result>;
  /** The same, but never in this turn: for work that nobody waits for. */
  runLater<Result>(work: () => Result): Promise<Result>;
  /** Like `run`, for long work. */
  runSteps<Result>(steps: Steps<Result>): Result | Promise<Result>;
};

export type ClientWorkOptions = {
  readonly msMax: number;
  /** Time for one long work before the next one gets its slice. */
  readonly sliceMs: number;
  readonly nowMs: () => number;
  /** Calls back in the next turn of the event loop. */
  readonly inNextTurn: (runTurn: () => void) => void;
};

/** The oldest long work gets all of these slices but one, which the others share round-robin. So none starves. */
const slicesInRound = 4;

/** Does some of the work. @returns whether it is finished */
type Slice = () => boolean;

export function createClientWork({
  msMax,
  sliceMs,
  nowMs,
  inNextTurn,
}: ClientWorkOptions): ClientWork {
  const short: Slice[] = [];
  /** The oldest comes first. */
  const long: Slice[] = [];
  let longSlices = 0;
  /** Index in `long` of the last one that was not the oldest and had a slice. */
  let other = 0;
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
    if (short.length + long.length > 0) scheduleNextTurn();
  }

  function runShortSlice(): boolean {
    const slice = short.shift();
    if (slice === undefined) return false;
    if (!slice()) long.push(slice);
    return true;
  }

  function runLongSlice(): boolean {
    longSlices += 1;
    const isForOthers = longSlices % slicesInRound === 0 && long.length > 1;
    if (isForOthers) other = (other % (long.length - 1)) + 1;
    const at = isForOthers ? other : 0;
    const slice = long[at];
    if (slice === undefined) return false;
    if (!slice()) return true;
    long.splice(at, 1);
    if (at <= other) other = Math.max(0, other - 1);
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
    waiting: Slice[],
    work: () => Done<Result | Promise<Result>> | null,
  ): Promise<Result> {
    scheduleNextTurn();
    return new Promise((resolve, reject) => {
      waiting.push(() => {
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
    return enqueue(short, () => ({ result: work() }));
  }

  function runSteps<Result>(steps: Steps<Result>): Result | Promise<Result> {
    const slice = (): Done<Result | Promise<Result>> | null => {
      const endMs = nowMs() + sliceMs;
      do {
        const next = steps.next();
        if (next.done === true) return { result: next.value };
        // The rest starts again as new work, so that nobody waits behind the disk.
        if (next.value instanceof Promise)
          return { result: next.value.then(() => runSteps(steps)) };
      } while (nowMs() < endMs);
      return null;
    };
    // Treat it as short, because it is not yet known whether it is long.
    if (!hasTime()) return enqueue(short, slice);
    const done = runTimed(slice);
    return done === null ? enqueue(long, slice) : done.result;
  }

  return { run, runLater, runSteps };
}

type Done<Result> = { readonly result: Result };

/** One for the whole process, as there is one event loop. */
export const clientWork = createClientWork({
  msMax: clientMsMax,
  sliceMs: 2,
  nowMs: () => performance.now(),
  inNextTurn: setImmediate,
});
