import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { limitPieces } from "../../../../node/src/runtime/state/pieceWindow.ts";

const request = { name: "", offset: 0, length: 1_048_576, hash: "" };
const pieceCount = 300;

/** @returns how much of a modelled link was used, and the longest time that a heartbeat would have queued */
async function fetchOver(bytesPerMs: number, roundTripMs: number) {
  const sendMs = request.length / bytesPerMs;
  const arrivals: { atMs: number; resolve: (piece: Uint8Array) => void }[] = [];
  let [nowMs, freeMs, queueMsMax] = [0, 0, 0];
  const fetchPiece = limitPieces(
    () =>
      new Promise((resolve) => {
        freeMs = Math.max(freeMs, nowMs) + sendMs;
        queueMsMax = Math.max(queueMsMax, freeMs - nowMs);
        arrivals.push({ atMs: freeMs + roundTripMs, resolve });
      }),
    () => nowMs,
  );
  const fetched = Promise.all(Array.from({ length: pieceCount }, () => fetchPiece(request)));
  await nextTurn();
  for (const { atMs, resolve } of arrivals) {
    nowMs = atMs;
    resolve(new Uint8Array());
    await nextTurn();
  }
  expect(await fetched).not.toContain(null);
  return { used: (pieceCount * sendMs) / nowMs, queueMsMax };
}

test.each([
  { megabytes: 3, roundTripMs: 1 },
  { megabytes: 10, roundTripMs: 80 },
  { megabytes: 50, roundTripMs: 80 },
  { megabytes: 15, roundTripMs: 400 },
])(
  "pieces use a link of $megabytes MB a second and $roundTripMs ms, and delay no heartbeat by a second",
  async ({ megabytes, roundTripMs }) => {
    const { used, queueMsMax } = await fetchOver(megabytes * 1_000, roundTripMs);
    expect(used).toBeGreaterThan(0.85);
    expect(queueMsMax).toBeLessThan(1_000);
  },
);

test("a piece that is larger than the window is fetched", async () => {
  const fetchPiece = limitPieces(async () => Uint8Array.of(1), Date.now);
  expect(await fetchPiece({ ...request, length: 16 * request.length })).toEqual(Uint8Array.of(1));
});

test("waiting pieces are not requested after one has failed, but later ones are", async () => {
  let requestCount = 0;
  const fetchPiece = limitPieces(async () => {
    requestCount += 1;
    return requestCount === 1 ? null : Uint8Array.of(1);
  }, Date.now);
  expect(await Promise.all([1, 2, 3].map(() => fetchPiece(request)))).toEqual([null, null, null]);
  expect(await fetchPiece(request)).toEqual(Uint8Array.of(1));
  expect(requestCount).toBe(2);
});
