/** protocol.md, 5.7: the window over a modelled link, which the leader keeps full. */
import { expect, test } from "vitest";
import { acknowledge, hasRoomInWindow } from "../../../../node/src/consensus/replication/window.ts";
import type { Progress } from "../../../../node/src/consensus/state/replica.ts";
import { a } from "../boots.ts";
import { makeSetup } from "../support.ts";

const bytes = 262_144;
const setup = {
  ...makeSetup(a),
  batchBytesMax: bytes,
  batchesInFlightMax: 128,
  suspectAfterMs: 1_000,
};
const durationMs = 20_000;

/** @returns how much of the link was used, and the longest time that a heartbeat would have queued */
function saturate(bytesPerMs: number, roundTripMs: number) {
  let window: Pick<Progress, "inFlight" | "windowGrowth"> = { inFlight: [], windowGrowth: 0 };
  const ackMs: number[] = [];
  let [freeMs, queueMsMax, acked] = [0, 0, 0];
  for (let nowMs = 0; nowMs < durationMs; nowMs += 1) {
    while ((ackMs[acked] ?? durationMs) <= nowMs) acked += 1;
    window = acknowledge(setup, window, acked, nowMs);
    while (hasRoomInWindow(setup, window)) {
      freeMs = Math.max(freeMs, nowMs) + bytes / bytesPerMs;
      const end = ackMs.push(freeMs + roundTripMs);
      window = { ...window, inFlight: [...window.inFlight, { end, bytes, sentMs: nowMs }] };
    }
    queueMsMax = Math.max(queueMsMax, freeMs - nowMs);
  }
  return { used: (acked * bytes) / bytesPerMs / durationMs, queueMsMax };
}

test.each([
  { megabytes: 1, roundTripMs: 1 },
  { megabytes: 2, roundTripMs: 80 },
  { megabytes: 10, roundTripMs: 80 },
  { megabytes: 40, roundTripMs: 80 },
  { megabytes: 100, roundTripMs: 20 },
])(
  "5.7 a link of $megabytes MB a second and $roundTripMs ms is used, and delays no heartbeat by a suspicion time",
  (link) => {
    const { used, queueMsMax } = saturate(link.megabytes * 1_000, link.roundTripMs);
    expect(used).toBeGreaterThan(0.95);
    expect(queueMsMax).toBeLessThan(setup.suspectAfterMs);
  },
);

test("5.7 small writes do not widen the window", () => {
  const inFlight = [{ end: 1, bytes: 100, sentMs: 0 }];
  expect(acknowledge(setup, { inFlight, windowGrowth: 0 }, 1, 0)).toEqual({
    inFlight: [],
    windowGrowth: 0,
  });
});
