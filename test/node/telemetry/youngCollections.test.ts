import { afterEach, expect, test, vi } from "vitest";
import { repeatAlone } from "../../../node/src/lib/ticker.ts";
import { collectYoungBuffers } from "../../../node/src/telemetry/youngCollections.ts";

afterEach(() => vi.useRealTimers());

const mebibyte = 2 ** 20;

test("the young generation is collected when buffers pile up, but not for long-lived buffers", () => {
  vi.useFakeTimers();
  let bytes = 100 * mebibyte;
  const collectYoung = vi.fn();
  // The shared ticker may already run on the real clock, for the tasks of earlier test files.
  collectYoungBuffers({ readExternalBytes: () => bytes, collectYoung }, repeatAlone);
  const counts = [0, 5, 10, 0, -60, 13].map((addedMiB) => {
    bytes += addedMiB * mebibyte;
    vi.advanceTimersByTime(5_000);
    return collectYoung.mock.calls.length;
  });
  expect(counts).toEqual([0, 0, 1, 1, 1, 2]);
});
