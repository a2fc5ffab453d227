import { expect, test } from "vitest";
import { formatReport } from "../../../../scripts/lab/bench/report.ts";
import type { Measurement } from "../../../../scripts/lab/bench/throughput.ts";
import { combine } from "../../../../scripts/lab/bench/throughput.ts";
import { percentile } from "../../../../scripts/lib/percentile.ts";

const measurement = (change: Partial<Measurement>): Measurement => ({
  subject: "ours",
  workload: "put",
  connections: 16,
  perSecond: 1_000,
  latencyMs: { p50: 1, p99: 4, max: 9 },
  elapsedSeconds: 10,
  failed: 0,
  cpuMicros: { leader: 300, all: 500 },
  ...change,
});

test("percentiles use the nearest-rank method", () => {
  const hundred = Array.from({ length: 100 }, (_, position) => position + 1);
  expect(percentile(hundred, 0.5)).toBe(50);
  expect(percentile(hundred, 0.99)).toBe(99);
  expect(percentile([7], 0.99)).toBe(7);
  expect(percentile([], 0.5)).toBeNaN();
});

test("runs of one load combine into medians, the overall maximum, and the sum of failures", () => {
  const runs = [
    measurement({ failed: 1 }),
    measurement({ perSecond: 3_000, latencyMs: { p50: 2, p99: 8, max: 20 }, failed: 2 }),
    measurement({ perSecond: 9_000, cpuMicros: { leader: 100, all: 900 } }),
  ];
  expect(combine(runs)).toMatchObject({
    perSecond: 3_000,
    latencyMs: { p50: 1, p99: 4, max: 20 },
    failed: 3,
    cpuMicros: { leader: 300, all: 500 },
  });
});

test("the comparison matches each workload with the same workload of the other system", () => {
  const report = formatReport({
    measurements: [
      measurement({}),
      measurement({ subject: "theirs", perSecond: 400, latencyMs: { p50: 2, p99: 2, max: 2 } }),
      measurement({ connections: 64 }),
    ],
    failovers: [{ subject: "ours", milliseconds: [1_200, 900, 1_000] }],
    members: [],
  });
  expect(report).toMatch(/^put +16 +2\.50× +0\.50× +2\.00× +1\.00×$/m);
  expect(report).not.toMatch(/^put +64 +.*×/m);
  expect(report).toMatch(/^ours +1000 +1200 +1200 900 1000$/m);
});
