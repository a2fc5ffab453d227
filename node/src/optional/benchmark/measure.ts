/**
 * Simulates clients inside the member's process, without a network. Each client writes a key and then reads, in a loop.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "../../framework/service.ts";

const clientsByType = { latency: 1, throughput: 16, stress: 128 };

/** The settings that the caller may choose. Other fields are ignored. */
export const settings = z.object({
  type: z.enum(["latency", "throughput", "stress"]).default("throughput"),
  /** In seconds. */
  duration: z.number().min(0.1).max(300).optional(),
  concurrency: z.int().min(1).max(256).optional(),
});

export type Load = ReturnType<typeof toLoad>;

export function toLoad({ type, duration, concurrency }: z.output<typeof settings>) {
  return {
    clients: concurrency ?? clientsByType[type],
    /** The duration of the benchmark. */
    lastsMs: duration === undefined ? defaultDurationMs : Math.round(duration * 1_000),
    // Older revisions are compacted to make room for the benchmark's writes, so the writes are limited unless the
    // caller sets a duration.
    writesMax: duration === undefined ? 5_000 : Number.POSITIVE_INFINITY,
  };
}

export const defaultDurationMs = 5_000;
/** The delay after a failed operation. Without a leader, retrying immediately would only inflate the failure count. */
const retryDelayMs = 100;

const statsSchema = z.object({
  count: z.int(),
  failed: z.int(),
  perSecond: z.number(),
  /** Median and 99th percentile latency; null if no operation succeeded. */
  p50Ms: z.number().nullable(),
  p99Ms: z.number().nullable(),
});
export const resultsSchema = z.object({ writes: statsSchema, reads: statsSchema });

type Operations = {
  /** Both reject with an Error if the operation failed. */
  write(key: string): Promise<void>;
  read(): Promise<void>;
};

/** @param signal ends the benchmark early; operations in flight are awaited */
export async function measure(
  { write, read }: Operations,
  { clients, lastsMs, writesMax }: Load,
  signal: AbortSignal,
): Promise<z.output<typeof resultsSchema>> {
  const startMs = performance.now();
  const [writes, reads] = [createLatencyRecorder(), createLatencyRecorder()];
  let writesLeft = writesMax;
  const isRunning = () => !signal.aborted && performance.now() - startMs < lastsMs;

  async function runClient(key: string): Promise<void> {
    while (isRunning() && writesLeft > 0) {
      writesLeft -= 1;
      await writes.record(() => write(key), signal);
      if (isRunning()) await reads.record(read, signal);
    }
  }

  await Promise.all(
    Array.from({ length: clients }, (_, clientIndex) => runClient(`${clientIndex}`)),
  );
  const seconds = (performance.now() - startMs) / 1_000;
  return { writes: writes.summarize(seconds), reads: reads.summarize(seconds) };
}

function createLatencyRecorder() {
  const latenciesMs: number[] = [];
  let failed = 0;
  return {
    async record(operation: () => Promise<void>, signal: AbortSignal): Promise<void> {
      const startMs = performance.now();
      try {
        await operation();
        latenciesMs.push(performance.now() - startMs);
      } catch {
        // An operation that was refused because the benchmark is over is not a failure.
        if (signal.aborted) return;
        failed += 1;
        await pause(retryDelayMs);
      }
    },
    summarize(seconds: number): z.output<typeof statsSchema> {
      // A run of several minutes produces millions of samples, and only a typed array sorts that many quickly.
      const sorted = Float64Array.from(latenciesMs).sort();
      const percentile = (share: number) => sorted[Math.floor((sorted.length - 1) * share)] ?? null;
      const { length: count } = sorted;
      return {
        count,
        failed,
        perSecond: count / seconds,
        p50Ms: percentile(0.5),
        p99Ms: percentile(0.99),
      };
    },
  };
}
