/**
 * One timer for the periodic work of a process. Waking an idle process costs more than most of that work, so all tasks that
 * are due run in the same turn of the event loop.
 */

/** Calls `run` about every `ms`. @returns a function that stops it */
export type Repeat = (ms: number, run: () => void) => () => void;

/** Half of the default heartbeat, and a millisecond, so that two ticks are never shorter than a heartbeat. */
export const tickerMs = 51;

/** For code that is simulated, where many members share a process and each has its own clock. */
export const repeatAlone: Repeat = (ms, run) => {
  const timer = setInterval(run, ms);
  return () => clearInterval(timer);
};

/** Intervals are rounded to whole ticks, and the first call may come early. It does not keep the process alive. */
export function createTicker(): Repeat {
  const tasks = new Set<{ readonly run: () => void; readonly ticks: number }>();
  let [count, lastTickMs] = [0, 0];
  let timer: NodeJS.Timeout | undefined;

  /** A busy event loop skips ticks. They count all the same, or load would stretch every interval. */
  function tick(): void {
    const nowMs = performance.now();
    const passed = Math.max(1, Math.round((nowMs - lastTickMs) / tickerMs));
    [count, lastTickMs] = [count + passed, nowMs];
    for (const { run, ticks } of tasks) if (count % ticks < passed) run();
  }

  return (ms, run) => {
    if (ms < tickerMs) {
      const own = setInterval(run, ms).unref();
      return () => clearInterval(own);
    }
    const task = { run, ticks: Math.round(ms / tickerMs) };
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
