/** Simulates clients without a network between them and their member. Each writes a key, reads, and starts again. */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "../../framework/service.ts";

const clientsBy = { latency: 1, throughput: 16, stress: 128 };

/** What a client may ask for. */
export const settings = z.strictObject({
  type: z.enum(["latency", "throughput", "stress"]).default("throughput"),
  /** In seconds. */
  duration: z.number().min(0.1).max(300).optional(),
  concurrency: z.int().min(1).max(256).optional(),
});

export type Load = ReturnType<typeof loadOf>;

export function loadOf({ type, duration, concurrency }: z.output<typeof settings>) {
  return {
    clients: concurrency ?? clientsBy[type],
    lastsMs: duration === undefined ? usualMs : Math.round(duration * 1_000),
    // Older revisions are compacted to make room for these, so only a client's own duration lifts the limit.
    writesMax: duration === undefined ? 5_000 : Number.POSITIVE_INFINITY,
  };
}

export const usualMs = 5_000;
/** Without a leader, retrying at once would only count failures. */
const pauseMs = 100;

const figures = z.object({
  count: z.int(),
  failed: z.int(),
  perSecond: z.number(),
  /** The time within which half of them, and 99 of 100, were answered; null if none was. */
  p50Ms: z.number().nullable(),
  p99Ms: z.number().nullable(),
});
export const measured = z.object({ writes: figures, reads: figures });

type Ways = {
  /** Both reject with an Error if the operation failed. */
  write(key: string): Promise<void>;
  read(): Promise<void>;
};

/** @param signal ends it early; operations under way are awaited */
export async function measure(
  { write, read }: Ways,
  { clients, lastsMs, writesMax }: Load,
  signal: AbortSignal,
): Promise<z.output<typeof measured>> {
  const sinceMs = performance.now();
  const [writes, reads] = [newTally(), newTally()];
  let left = writesMax;
  const isGoing = () => !signal.aborted && performance.now() - sinceMs < lastsMs;

  async function client(key: string): Promise<void> {
    while (isGoing() && left > 0) {
      left -= 1;
      await writes.take(() => write(key), signal);
      if (isGoing()) await reads.take(read, signal);
    }
  }

  await Promise.all(Array.from({ length: clients }, (_, nth) => client(`${nth}`)));
  const seconds = (performance.now() - sinceMs) / 1_000;
  return { writes: writes.figures(seconds), reads: reads.figures(seconds) };
}

function newTally() {
  const timesMs: number[] = [];
  let failed = 0;
  return {
    async take(act: () => Promise<void>, signal: AbortSignal): Promise<void> {
      const sinceMs = performance.now();
      try {
        await act();
        timesMs.push(performance.now() - sinceMs);
      } catch {
        // An operation that was refused because the benchmark is over is no failure.
        if (signal.aborted) return;
        failed += 1;
        await pause(pauseMs);
      }
    },
    figures(seconds: number): z.output<typeof figures> {
      // Minutes give millions of times, which only a typed array sorts quickly.
      const sorted = Float64Array.from(timesMs).sort();
      const within = (share: number) => sorted[Math.floor((sorted.length - 1) * share)] ?? null;
      const { length: count } = sorted;
      return {
        count,
        failed,
        perSecond: count / seconds,
        p50Ms: within(0.5),
        p99Ms: within(0.99),
      };
    },
  };
}
