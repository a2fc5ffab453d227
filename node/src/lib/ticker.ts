/**
 * One timer for the periodic work of a process. Waking an idle process costs more than most of that work, so all tasks that
 * are due run in the same turn of the event loop.
 */

/** Calls `run` about every `ms`. @returns a function that stops it */
export type Repeat = (ms: number, run: () => void) => () => void;

export const tickerMs = 100;

/** For code that is simulated, where many members share a process and each has its own clock. */
export const repeatAlone: Repeat = (ms, run) => {
  const timer = setInterval(run, ms);
  return () => clearInterval(timer);
};

/** An interval that is not a whole number of ticks gets its own timer. No timer keeps the process alive. */
export function createTicker(): Repeat {
  const tasks = new Set<{ readonly run: () => void; readonly ticks: number; dueCount: number }>();
  let [count, lastTickMs] = [0, 0];
  let timer: NodeJS.Timeout | undefined;

  /** A busy event loop skips ticks. They count all the same, or load would stretch every interval. */
  function tick(): void {
    const nowMs = performance.now();
    const passed = Math.max(1, Math.round((nowMs - lastTickMs) / tickerMs));
    [count, lastTickMs] = [count + passed, nowMs];
    for (const task of tasks) {
      if (count < task.dueCount) continue;
      task.dueCount = count + task.ticks;
      task.run();
    }
  }

  return (ms, run) => {
    if (ms % tickerMs !== 0) {
      const own = setInterval(run, ms).unref();
      return () => clearInterval(own);
    }
    const ticks = ms / tickerMs;
    const task = { run, ticks, dueCount: count + ticks };
    if (tasks.size === 0) {
      lastTickMs = performance.now();
      timer = setInterval(tick, tickerMs).unref();
    }
    tasks.add(task);
    return () => {
      if (tasks.delete(task) && tasks.size === 0) clearInterval(timer);
    };
  };
}

export const repeat = createTicker();
