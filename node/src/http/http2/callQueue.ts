/**
 * Decides when clients' calls start: at once while nobody waits, and otherwise in turn.
 *
 * A client can send and cancel thousands of calls in one go, for less than it costs to begin one of them
 * (CVE-2023-44487). So only a few calls that arrive together begin at once. If there are more, they wait, and so does
 * everybody once a turn of the event loop has begun enough calls. Then each address has its turn, and within it each of
 * its connections, so that others' calls begin between its own. A call that is cancelled by then never begins. Resets
 * are not counted against an address, because all clients behind a gateway share one.
 */
import { createRoundRobin } from "../load/roundRobin.ts";
import type { Stream, Wire } from "./stream.ts";

export type WaitingCall = { readonly stream: Stream; readonly begin: () => void };

/** Takes the calls that one connection sent together. */
export type CallQueue = (calls: readonly WaitingCall[]) => void;

/** About as many as the leader takes at once: some milliseconds of work. */
const callsPerTurn = 256;
/**
 * Maximum number of calls from one piece that begin at once. Clients with more open calls rarely send them in one
 * piece.
 */
const atOnceMax = 8;
/** The share of a turn's calls that earlier turns may have used up. */
const carriedShareMax = 1 / 8;

export function createCallQueue(perTurn: number = callsPerTurn): CallQueue {
  const waiting = createRoundRobin<Wire, WaitingCall>();
  /** How many calls may still begin in this turn of the event loop. */
  let remaining = perTurn;
  let isDue = false;

  function turn(): void {
    for (remaining = perTurn; remaining > 0; remaining -= 1) {
      const call = waiting.next(takeFirstOpen);
      if (call === undefined) break;
      call.begin();
    }
    isDue = waiting.size() > 0;
    if (isDue) setImmediate(turn);
  }

  return (calls) => {
    const startsAtOnce = waiting.size() === 0 && calls.length <= Math.min(atOnceMax, remaining);
    for (const call of calls) {
      if (startsAtOnce) {
        remaining -= 1;
        call.begin();
      } else waiting.add(call.stream.wire.address, call.stream.wire, call);
    }
    // A few calls count towards later turns too, so that a single call needs no callback.
    if (isDue || (startsAtOnce && remaining > perTurn * (1 - carriedShareMax))) return;
    isDue = true;
    setImmediate(turn);
  };
}

/** Drops the cancelled calls before it. */
function takeFirstOpen(calls: WaitingCall[]): WaitingCall | undefined {
  const first = calls.findIndex(({ stream }) => !stream.isClosed);
  return calls.splice(0, first < 0 ? calls.length : first + 1)[first];
}
