/**
 * Decides when clients' calls start: immediately while the queue is empty, and otherwise in round-robin order.
 *
 * A client can send and cancel thousands of calls in one go, for less than it costs the server to start one of them
 * (CVE-2023-44487). So calls that arrive together start immediately only if there are few of them. Otherwise they are
 * queued, as are all calls once a turn of the event loop has started enough calls. The queue rotates between addresses,
 * and between the connections of each address, so that the calls of different clients are interleaved. A call that is
 * cancelled while queued never starts. Resets are not counted against an address, because all clients behind a gateway
 * share one address.
 */
import { createRoundRobin } from "../load/roundRobin.ts";
import type { Stream, Wire } from "./stream.ts";

export type WaitingCall = { readonly stream: Stream; readonly start: () => void };

/** Accepts the calls that one connection sent together. */
export type CallQueue = (calls: readonly WaitingCall[]) => void;

/**
 * Calls started per turn of the event loop. This is about as many as the leader accepts at once, and takes a few
 * milliseconds.
 */
const callsPerTurn = 256;
/**
 * Maximum number of calls from one chunk of input that start immediately. Clients with more open calls rarely send them
 * in one chunk.
 */
const immediateCallsMax = 8;
/** The fraction of the per-turn quota that calls may use before a callback is scheduled to reset the quota. */
const quotaResetThreshold = 1 / 8;

export function createCallQueue(perTurn: number = callsPerTurn): CallQueue {
  const waiting = createRoundRobin<Wire, WaitingCall>();
  /** How many calls may still begin in this turn of the event loop. */
  let remaining = perTurn;
  let isTurnScheduled = false;

  function runTurn(): void {
    for (remaining = perTurn; remaining > 0; remaining -= 1) {
      const call = waiting.next(takeFirstOpen);
      if (call === undefined) break;
      call.start();
    }
    isTurnScheduled = waiting.size() > 0;
    if (isTurnScheduled) setImmediate(runTurn);
  }

  return (calls) => {
    const startsAtOnce =
      waiting.size() === 0 && calls.length <= Math.min(immediateCallsMax, remaining);
    for (const call of calls) {
      if (startsAtOnce) {
        remaining -= 1;
        call.start();
      } else waiting.add(call.stream.wire.address, call.stream.wire, call);
    }
    // While little of the quota is used, it is not reset and the count carries over to later turns. This saves a
    // `setImmediate` for each single call.
    if (isTurnScheduled || (startsAtOnce && remaining > perTurn * (1 - quotaResetThreshold)))
      return;
    isTurnScheduled = true;
    setImmediate(runTurn);
  };
}

/** Removes and returns the first open call, and drops the cancelled calls before it. */
function takeFirstOpen(calls: WaitingCall[]): WaitingCall | undefined {
  const firstOpenIndex = calls.findIndex(({ stream }) => !stream.isClosed);
  return calls.splice(0, firstOpenIndex < 0 ? calls.length : firstOpenIndex + 1)[firstOpenIndex];
}
