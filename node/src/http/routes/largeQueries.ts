/**
 * Limits how many large queries of services run at once. Each holds its rows and their JSON, so a hundred of them would
 * exhaust the member's memory. A query's size is known only while it runs: one that turns out to be large without a free
 * place is abandoned, and runs again in its turn.
 */
import { unavailable } from "../../framework/refusal.ts";
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { rangeBytesMax } from "../../stateMachine/limits.ts";
import { createResponseBudget } from "../etcd/responseBudget.ts";

const waitMsMax = 20_000;
const budget = createResponseBudget({
  bytesMax: sizeBudget(48),
  waitingMax: 1_000,
  stallTimeoutMs: waitMsMax,
});

/**
 * @param run gets the function to call when the query turns out to be large
 * @throws CallError overloaded
 */
export async function runInTurnIfLarge<Result>(
  run: (onLarge: () => void) => Promise<Result>,
): Promise<Result> {
  const place: { release?: () => void; wait?: Promise<void> | null } = {};

  function onLarge(): void {
    if (place.wait === undefined) {
      const consumer = {
        onFinished: (release: () => void) => void Object.assign(place, { release }),
        // The place is only for computing. The server limits the bytes that clients have not read.
        progress: () => null,
        disconnect: () => undefined,
      };
      place.wait = budget.acquire(consumer, rangeBytesMax, AbortSignal.timeout(waitMsMax));
      place.wait?.catch(() => undefined);
    }
    if (place.wait !== null) unavailable("query.waiting");
  }

  try {
    const first = run(onLarge);
    await first.catch(() => undefined);
    // The service may have caught the refusal, so nothing of an abandoned run is used.
    if (!place.wait) return await first;
    await place.wait.catch(() => {
      throw overloaded("largeReads");
    });
    return await run(() => undefined);
  } finally {
    place.release?.();
  }
}
