/**
 * Collects the young generation early while many buffers are allocated.
 *
 * V8 starts a full collection whenever memory outside the heap has grown by 64 MiB, even if nearly all of that is in
 * young buffers that are no longer used. Large values and files pass through many such buffers, but create few objects,
 * so the young generation would not fill up in time. With a million keys, those full collections took most of a
 * leader's processor time. A young-generation collection takes a few milliseconds, and frees the same buffers.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { type Repeat, repeat } from "../lib/ticker.ts";

const growthBytesMax = 12 * 2 ** 20;
/**
 * The short interval (`busy`) applies for a while after each collection. The long interval (`idle`) shares the timer of
 * other periodic work, so that it does not wake an idle node.
 */
const checkMs = { busy: 20, idle: 500 };
const busyChecks = 100;

export type YoungCollectionOptions = {
  readonly readExternalBytes: () => number;
  readonly collectYoung: () => void;
};

export function collectYoungBuffers(
  { readExternalBytes, collectYoung }: YoungCollectionOptions = connectToV8(),
  repeatCheck: Repeat = repeat,
): void {
  /**
   * The lowest external memory since the last collection. A collection frees its buffers only a moment after it has
   * run.
   */
  let lowestBytes = readExternalBytes();
  let busyChecksLeft = 0;

  function check(): void {
    const bytes = readExternalBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    busyChecksLeft = Math.max(0, busyChecksLeft - 1);
    if (bytes - lowestBytes > growthBytesMax) {
      collectYoung();
      lowestBytes = bytes;
      busyChecksLeft = busyChecks;
    }
    if (busyChecksLeft > 0) setTimeout(check, checkMs.busy).unref();
  }

  repeatCheck(checkMs.idle, () => {
    if (busyChecksLeft === 0) check();
  });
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

/** V8 exposes `gc` only in a context that is created while the flag is set. */
function exposeCollector(): Collect {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as Collect;
  setFlagsFromString("--no-expose-gc");
  return collect;
}
