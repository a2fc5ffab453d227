/**
 * How much a leader sends to one follower before it waits for an ack (protocol.md, 5.7).
 *
 * A distant follower needs a wide window. But heartbeats, reads and pings share the connection with the entries, and on a
 * narrow link they would wait behind all of it. So the window starts small, grows while acks are prompt, and shrinks
 * when they are late.
 */
import type { Progress, Setup } from "../state/replica.ts";

type Window = Pick<Progress, "inFlight" | "windowGrowth">;

/** The widest window carries 50 MB a second at a round trip of 80 ms, and fits a channel's buffer. */
const windowBytes = { min: 524_288, max: 4 * 1_048_576 };
/** An ack is late after this part of a suspicion time. */
const lateFraction = 0.3;

export function hasRoomInWindow(setup: Setup, window: Window): boolean {
  return window.inFlight.length < setup.batchesInFlightMax && countBytes(window) < sizeOf(window);
}

/** Removes the acknowledged batches. A window that was hardly used does not grow, because it has proved nothing. */
export function acknowledge(
  setup: Setup,
  window: Window,
  matchIndex: number,
  nowMs: number,
): Window {
  const { inFlight } = window;
  if ((inFlight[0]?.end ?? Number.POSITIVE_INFINITY) > matchIndex)
    return { inFlight, windowGrowth: window.windowGrowth };
  const wasUsed = 2 * countBytes(window) >= sizeOf(window);
  let growth = window.windowGrowth;
  let count = 0;
  for (const { end, bytes, sentMs } of inFlight) {
    if (end > matchIndex) break;
    count += 1;
    if (nowMs - sentMs > setup.suspectAfterMs * lateFraction) growth -= bytes / 2;
    else if (wasUsed) growth += bytes;
  }
  const growthMax = windowBytes.max - windowBytes.min;
  return {
    inFlight: inFlight.slice(count),
    windowGrowth: Math.min(Math.max(growth, 0), growthMax),
  };
}

function sizeOf({ windowGrowth }: Window): number {
  return windowBytes.min + windowGrowth;
}

function countBytes({ inFlight }: Window): number {
  let sum = 0;
  for (const { bytes } of inFlight) sum += bytes;
  return sum;
}
