/**
 * Gives back the memory that a node's start has used, once, when the node first becomes idle.
 *
 * An idle node makes too little garbage for V8 to shrink its heap. A collection that also compacts the heap and frees
 * its pages returns over 20 MiB, for about 50 ms of processor time. It is not repeated: it also drops compiled code,
 * which the next burst of calls would have to make again.
 */
import { Session } from "node:inspector/promises";
import { getHeapSpaceStatistics } from "node:v8";

export type Load = {
  /** Since the process started. */
  readonly cpuMs: number;
  /** Without the young space, which is mostly garbage. */
  readonly heapBytes: number;
  /** null if it is not measured yet. */
  readonly loopDelayMs: number | null;
};

/** By then the threads that the start needed have ended. */
const checkIntervalMs = 50_000;
const idleCpuShareMax = 0.06;
/** A larger heap, or a machine without a free core, would make the pause long enough to be noticed. */
const heapBytesMax = 96 * 2 ** 20;
const loopDelayMsMax = 100;

export function collectWhenFirstIdle(load: () => Load, collect = collectAll): void {
  let before = load();
  const timer = setInterval(() => {
    const now = load();
    const isIdle = now.cpuMs - before.cpuMs <= idleCpuShareMax * checkIntervalMs;
    before = now;
    if (now.heapBytes > heapBytesMax) clearInterval(timer);
    else if (isIdle && (now.loopDelayMs ?? 0) <= loopDelayMsMax) {
      clearInterval(timer);
      // Without it the node only stays as large as it is.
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
  // V8 is still inside the session when the response arrives.
  setImmediate(() => session.disconnect());
}
