import { expect, test } from "vitest";
import {
  computeSpread,
  countPerSecond,
  longestGap,
  measureAvailability,
  measureRecoveries,
} from "../../../../../scripts/lab/chaos/report/tally.ts";
import { faultRecord, increment, read } from "../judge/history.ts";

const second = 1_000;
const operations = [
  increment(1, [100, 200], { value: 1, index: 3 }),
  read(50, [300, 400], { value: 1, index: 3 }),
  increment(2, [1_100, 1_900], { outcome: "unknown", error: "client.timeout" }),
  increment(3, [2_400, 2_500], { value: 6, index: 5, node: 1 }),
  increment(4, [2_600, 2_700], { value: 10, index: 6, node: 0 }),
];
const killed = faultRecord({
  startedNs: 1e9,
  healNs: 2.55e9,
  healedNs: 2.6e9,
  wellNs: 2.9e9,
  affected: [0],
});

test("operations are counted in the second in which they ended", () => {
  expect(countPerSecond(operations, 3 * second * 1e6)).toEqual([
    { writes: 1, reads: 1, failed: 0, unknown: 0 },
    { writes: 0, reads: 0, failed: 0, unknown: 1 },
    { writes: 2, reads: 0, failed: 0, unknown: 0 },
  ]);
  expect(measureAvailability(operations, 3e9)).toEqual({
    writesAcknowledged: 3,
    runSeconds: 3,
    servedSeconds: 2,
    longestSilenceMs: 2_300,
  });
});

test("recovery time runs from the fault to the first later write at an unaffected node", () => {
  expect(measureRecoveries(operations, [killed])).toEqual([
    { name: "kill", fromStartMs: 1_500, fromHealMs: 150, silentMs: 1_500, wellMs: 300 },
  ]);
});

test("a write that was sent before the fault does not count as recovery", () => {
  const early = increment(9, [900, 1_050], { value: 1, index: 3, node: 1 });
  const [recovery] = measureRecoveries([early], [killed]);
  expect(recovery).toMatchObject({ fromStartMs: null, fromHealMs: null });
});

test("a skipped fault has no recovery time", () => {
  expect(measureRecoveries(operations, [{ ...killed, skipped: "it needs root" }])).toEqual([]);
});

test("computeSpread returns the minimum, median and maximum, and longestGap the longest interval", () => {
  expect(computeSpread([3, null, 1, 2])).toEqual({ min: 1, median: 2, max: 3 });
  expect(computeSpread([1, 4])).toEqual({ min: 1, median: 2.5, max: 4 });
  expect(computeSpread([null])).toBeNull();
  expect(longestGap([0, 3, 4])).toBe(3);
});
