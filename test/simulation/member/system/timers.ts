/** Timers and clocks on simulated time. The exports replace `node:timers/promises`. */
import { currentProcess, nowMs, post, random, spend } from "./scheduler.ts";

type Callback = (...args: unknown[]) => void;

/** The wall clock's time when a run begins. */
export const epochMs = Date.UTC(2030, 0, 1);

class Timer {
  /** A task of an earlier generation was cancelled. */
  #generation = 0;
  readonly #process = currentProcess();
  readonly #run: () => void;
  readonly #delayMs: number;
  readonly #repeats: boolean;

  constructor(run: () => void, delayMs: number, repeats: boolean) {
    this.#run = run;
    this.#delayMs = delayMs;
    this.#repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.#generation += 1;
    const generation = this.#generation;
    post(this.#process, this.#delayMs, () => {
      if (generation !== this.#generation) return;
      if (this.#repeats) this.refresh();
      this.#run();
    });
    return this;
  }

  close(): void {
    this.#generation += 1;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** Replaces the global timers, clocks and `Math.random` of this real process for good. */
export function replaceGlobals(): void {
  const clear = (timer?: Timer | null) => timer?.close();
  const start =
    (repeats: boolean) =>
    (run: Callback, delayMs = 1, ...args: unknown[]) =>
      new Timer(() => run(...args), Math.max(delayMs, 1), repeats);
  Object.assign(globalThis, {
    setTimeout: start(false),
    setInterval: start(true),
    setImmediate: (run: Callback, ...args: unknown[]) => new Timer(() => run(...args), 0, false),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  });
  performance.now = () => {
    const { stepMs, startedMs } = currentProcess();
    spend(stepMs);
    return nowMs() - startedMs;
  };
  Date.now = () => Math.floor(epochMs + nowMs() + currentProcess().wallClock.errorMs);
  process.threadCpuUsage = () => ({ user: nowMs() * 1_000, system: 0 });
  Math.random = () => random().float();
  AbortSignal.timeout = (delayMs) => {
    const controller = new AbortController();
    post(currentProcess(), delayMs, () => controller.abort());
    return controller.signal;
  };
}

export function setTimeout<Value>(
  delayMs: number,
  value: Value,
  { signal }: { readonly signal?: AbortSignal } = {},
): Promise<Value> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => reject(signal?.reason);
    signal?.addEventListener("abort", abort, { once: true });
    post(currentProcess(), delayMs, () => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
  });
}

export function setImmediate(): Promise<void> {
  return setTimeout(0, undefined);
}
