/**
 * Returns the memory that a node used during start-up to the system, once, when the node first becomes idle.
 *
 * An idle node produces too little garbage for V8 to shrink its heap. A garbage collection that also compacts the heap
 * and frees its pages returns over 20 MiB, for about 50 ms of processor time. It is not repeated, because it also drops
 * compiled code, which the next burst of calls would have to compile again.
 */
import { Session } from "node:inspector/promises";
import { getHeapSpaceStatistics } from "node:v8";

export type Load = {
  /** Since the process started. */
  readonly cpuMs: number;
  /** Excludes the young generation, which is mostly garbage. */
  readonly heapBytes: number;
  /** null if it is not measured yet. */
  readonly loopDelayMs: number | null;
};

/** By the first check, the threads used during start-up have exited. */
const checkIntervalMs = 50_000;
const idleCpuShareMax = 0.06;
/** A larger heap, or a machine without a free core, would make the pause long enough to be noticed. */
const heapBytesMax = 96 * 2 ** 20;
const loopDelayMsMax = 100;

export function collectWhenFirstIdle(load: () => Load, collect = collectAll): void {
  let previousLoad = load();
  const timer = setInterval(() => {
    const currentLoad = load();
    const isIdle = currentLoad.cpuMs - previousLoad.cpuMs <= idleCpuShareMax * checkIntervalMs;
    previousLoad = currentLoad;
    if (currentLoad.heapBytes > heapBytesMax) clearInterval(timer);
    else if (isIdle && (currentLoad.loopDelayMs ?? 0) <= loopDelayMsMax) {
      clearInterval(timer);
      // If the collection fails, the node merely keeps its current memory.
      collect().catch(() => undefined);
    }
  }, checkIntervalMs).unref();
}

export function measureProcessLoad(loopDelayMs: number | null): Load {
  const { user, system } = process.cpuUsage();
  const heapBytes = getHeapSpaceStatistics()
    .filter(({ space_name: name }) => name !== "new_space")
    .reduce((sum, { space_used_size: bytes }) => sum + bytes, 0);
  return { cpuMs: (user + system) / 1_000, heapBytes, loopDelayMs };
}

/** The inspector needs no flag for this, and opens no port. */
async function collectAll(): Promise<void> {
  const session = new Session();
  session.connect();
  await session.post("HeapProfiler.collectGarbage");
  // Disconnect in a later turn, because V8 is still using the session when the response arrives.
  setImmediate(() => session.disconnect());
}
