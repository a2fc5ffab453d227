/**
 * Lets a sidecar catch up with a hop, and records when it has. A sidecar logs no routine work, so this file recognises four of
 * its functions by their names. If one is renamed, the test waits in vain, or for half a minute after each hop.
 */
import { subscribe } from "node:diagnostics_channel";
import { appendFileSync } from "node:fs";
import type { ClientRequest, IncomingMessage } from "node:http";
import { join } from "node:path";
import promises from "node:timers/promises";
import { renewalPath } from "../../../../node/src/http/credentials/connectionId.ts";

type Exchange = { readonly request: ClientRequest; readonly response: IncomingMessage };

/** `keepSignedIn` looks at its certificate's age after this many short pauses. */
const roundsPerCheck = 6;
const pollMs = 50;
const pause = promises.setTimeout;

/**
 * Records `verified` after each verification, `checked` after each round of health checks, whatever their results, and
 * `STATUS PATH` for each response of a member. `moved` follows once all members have responded to a renewal.
 */
export function probeSidecar(folder: string, readSkippedMs: () => number): void {
  const file = join(folder, `sidecar-${process.argv[process.argv.indexOf("--port") + 1]}`);
  const record = (event: string) => appendFileSync(file, `${readSkippedMs()} ${event}\n`);
  let hasMoved = false;
  subscribe("http.client.response.finish", (exchange) => {
    const { request, response } = exchange as Exchange;
    if (request.protocol === "https:") record(`${response.statusCode} ${request.path}`);
    if (request.path === renewalPath && response.statusCode === 200) hasMoved = true;
  });
  globalThis.setTimeout = new Proxy(setTimeout, {
    apply(target, self, args) {
      if (isCalledBy("startTimer")) record("verified");
      return Reflect.apply(target, self, args);
    },
  });
  const pauseUnlessBehind = createCatchUpPause(readSkippedMs);
  Object.assign(promises, {
    setTimeout(...args: Parameters<typeof pause>) {
      if (isCalledBy("keepChecking")) {
        record("checked");
        return pauseWithoutHop(readSkippedMs, args[0]);
      }
      if (isCalledBy("keepRenewing")) {
        if (hasMoved) record("moved");
        hasMoved = false;
        return pause(2 * pollMs, undefined, { ref: false });
      }
      return isCalledBy("keepSignedIn") ? pauseUnlessBehind(args[0]) : pause(...args);
    },
  });
}

/** A hop restarts this pause, because for a moment the followers have not heard from the leader for a whole hop. */
async function pauseWithoutHop(readSkippedMs: () => number, ms = 0): Promise<void> {
  const skippedMs = readSkippedMs();
  const dueMs = performance.now() + ms;
  while (performance.now() < dueMs) await pause(pollMs, undefined, { ref: false });
  if (readSkippedMs() !== skippedMs) await pauseWithoutHop(readSkippedMs, ms);
}

/** A hop has had time for hundreds of these pauses, so the first few after it end at once. */
function createCatchUpPause(readSkippedMs: () => number): (ms?: number) => Promise<void> {
  let lastHop = { skippedMs: readSkippedMs(), roundsLeft: 0 };
  return async (ms = 0) => {
    const dueMs = performance.now() + ms;
    while (lastHop.roundsLeft <= 0 && performance.now() < dueMs)
      await pause(pollMs, undefined, { ref: false });
    const skippedMs = readSkippedMs();
    if (skippedMs > lastHop.skippedMs) lastHop = { skippedMs, roundsLeft: roundsPerCheck };
    lastHop.roundsLeft -= 1;
  };
}

/** Whether that function has called this one's caller. */
function isCalledBy(name: string): boolean {
  return new Error().stack?.split("\n")[3]?.includes(`at ${name}`) ?? false;
}
