/** A start costs as many RPC calls as about an idle hour, so a node that keeps exiting would use up the cluster's quota. */
import { setTimeout as pause } from "node:timers/promises";
import type { NodeContext } from "./nodeContext.ts";

const startsWithoutPause = 5;
const firstPauseMs = 5_000;
/** The longest pause. A node that runs for this long is not in a loop. */
const loopMsMax = 600_000;

/** @throws AbortError if the node stops meanwhile */
export async function slowDownRestartLoop({
  processRecord,
  log,
  onWaiting,
  signal,
}: Pick<NodeContext, "processRecord" | "log" | "onWaiting" | "signal">): Promise<void> {
  const failedStarts = processRecord.countChainStart();
  if (failedStarts >= startsWithoutPause) {
    const pauseMs = Math.min(firstPauseMs * 2 ** (failedStarts - startsWithoutPause), loopMsMax);
    const reason = `a pause of ${pauseMs / 1_000} s to end, because it has exited ${failedStarts} times in a row: fix the cause, and restart its CVM`;
    onWaiting(reason);
    log.warn({ event: "restart-loop" }, `this node waits for ${reason}`);
    await pause(pauseMs, undefined, { signal });
  }
  setTimeout(processRecord.resetChainStarts, loopMsMax).unref();
}
