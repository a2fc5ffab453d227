import { expect, test } from "vitest";
import {
  computeDrift,
  dropWarmUp,
  median,
  type Point,
  pointsMin,
} from "../../../../scripts/lab/soak/drift.ts";

const line = (count: number, value: (seconds: number) => number, boot = 1): Point[] =>
  Array.from({ length: count }, (_, seconds) => ({ seconds, value: value(seconds), boot }));

test("the drift of a straight line is its slope", () => {
  const drift = computeDrift(line(61, (seconds) => 100 + 0.5 * seconds));
  expect(drift).toMatchObject({ points: 61, perHour: 1_800, growth: 30 });
  expect([drift?.from, drift?.to]).toEqual([101.5, 128.5]);
});

test("outliers and noise barely affect the drift", () => {
  const spiky = line(200, (seconds) => (seconds % 10 === 0 ? 5_000 : 50) + (seconds % 3));
  expect(Math.abs(computeDrift(spiky)?.growth ?? Number.NaN)).toBeLessThan(1);
  const sawtooth = line(400, (seconds) => seconds % 20);
  expect(Math.abs(computeDrift(sawtooth)?.growth ?? Number.NaN)).toBeLessThan(20);
});

test("a leak is detected despite noise", () => {
  const leaks = line(300, (seconds) => 100 + 0.2 * seconds + 10 * Math.sin(seconds));
  expect(computeDrift(leaks)?.growth).toBeGreaterThan(50);
});

test("a restart neither hides growth nor creates it", () => {
  const second = (value: (seconds: number) => number) =>
    line(100, value, 2).map((point) => ({ ...point, seconds: point.seconds + 100 }));
  const leaking = [...line(100, (each) => each), ...second((each) => each)];
  expect(computeDrift(leaking)).toMatchObject({ perHour: 3_600, growth: 99 });
  const lower = [...line(100, () => 500), ...second(() => 100)];
  expect(computeDrift(lower)?.growth).toBe(0);
});

test("long runs are downsampled without changing the drift", () => {
  const drift = computeDrift(line(20_000, (seconds) => 2 * seconds));
  expect(drift?.perHour).toBe(7_200);
});

test("too few points give no drift", () => {
  expect(computeDrift(line(pointsMin - 1, () => 1))).toBeNull();
  expect(computeDrift([])).toBeNull();
  const oneEach = Array.from({ length: 20 }, (_, boot) => ({ seconds: boot, value: boot, boot }));
  expect(computeDrift(oneEach)).toBeNull();
});

test("each boot's warm-up period is excluded from the drift", () => {
  const points = [...line(10, () => 1), ...line(30, () => 2, 2).slice(20)];
  expect(dropWarmUp(points, 4).map(({ boot, seconds }) => [boot, seconds])).toEqual([
    ...[4, 5, 6, 7, 8, 9].map((seconds) => [1, seconds]),
    ...[24, 25, 26, 27, 28, 29].map((seconds) => [2, seconds]),
  ]);
});

test("the median of an even count is the mean of the two middle values", () => {
  expect(median([4, 1, 3, 2])).toBe(2.5);
  expect(median([9, 1, 5])).toBe(5);
  expect(median([])).toBeNaN();
});
