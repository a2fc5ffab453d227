/**
 * Collects the young generation early while many buffers are allocated.
 *
 * V8 starts a full collection whenever memory outside the heap has grown by 64 MiB, even if nearly all of that is in
 * young buffers that are no longer used. Large values and files pass through many such buffers, but make few objects, so
 * the young generation would not fill up in time. With a million keys, those full collections took most of a leader's
 * processor time. A young one takes a few milliseconds, and frees the same buffers.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const growthBytesMax = 12 * 2 ** 20;
/** The short interval applies for a while after each collection. An idle node is not woken so often. */
const checkMs = { busy: 20, calm: 500 };
const busyChecks = 100;

export type YoungCollectionOptions = {
  readonly readExternalBytes: () => number;
  readonly collectYoung: () => void;
};

export function collectYoungBuffers(
  { readExternalBytes, collectYoung }: YoungCollectionOptions = connectToV8(),
): void {
  /** The least since the last collection, which frees its buffers a moment later. */
  let leastBytes = readExternalBytes();
  let busyChecksLeft = 0;

  function check(): void {
    const bytes = readExternalBytes();
    leastBytes = Math.min(leastBytes, bytes);
    busyChecksLeft = Math.max(0, busyChecksLeft - 1);
    if (bytes - leastBytes > growthBytesMax) {
      collectYoung();
      leastBytes = bytes;
      busyChecksLeft = busyChecks;
    }
    setTimeout(check, busyChecksLeft > 0 ? checkMs.busy : checkMs.calm).unref();
  }

  setTimeout(check, checkMs.calm).unref();
}

type Collect = (options: { readonly type: "minor" }) => void;

function connectToV8(): YoungCollectionOptions {
  let collect: Collect | null = null;
  return {
    readExternalBytes: () => getHeapStatistics().external_memory,
    collectYoung() {
      collect ??= exposeCollector();
      collect({ type: "minor" });
    },
  };
}

/** V8 gives the function only to a context that is created while its flag is set. */
function exposeCollector(): Collect {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as Collect;
  setFlagsFromString("--no-expose-gc");
  return collect;
}
