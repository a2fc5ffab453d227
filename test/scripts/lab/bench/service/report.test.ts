import { expect, test } from "vitest";
import { formatService, tabulateService } from "../../../../../scripts/lab/bench/service/report.ts";
import type { ServiceFigures } from "../../../../../scripts/lab/bench/service/run.ts";

function round(perSecond: number, all: number) {
  return { perSecond, cpuMicros: { all, leader: all / 2, client: 20 } };
}

const usual = [round(3_000, 100), round(1_000, 300), round(2_000, 200)];
const larger = [round(1, 200), round(1, 300), round(1, 300)];
const baseline = [round(1_000, 400), round(1_000, 400), round(500, 400)];
const figures: ServiceFigures = {
  rows: 5_000,
  growth: 10,
  loads: [
    { load: "write", rounds: { usual, larger, baseline }, warnings: [] },
    { load: "sealed-read", rounds: { usual }, warnings: ["2 calls to usual failed: 503"] },
  ],
  failures: [{ load: "scan", error: "no response" }],
};

test("the tables have medians, the ratio to the baseline, and the growth of the cost", () => {
  expect(tabulateService(figures).map((table) => table.slice(1))).toEqual([
    [
      ["writes, 64 clients", "per second", "2,000", "1,000", "2.00", "1.00 to 4.00"],
      ["", "CPU, µs each", "200", "400", "0.50", "0.25 to 0.75"],
    ],
    [
      ["writes, 64 clients", "2,000", "200", "100", "20", "1.50", "1.00 to 2.00"],
      ["sealed reads", "2,000", "200", "100", "20", "-", "-"],
    ],
  ]);
});

test("the report warns of failed loads and calls", () => {
  expect(formatService(figures).split("\n").slice(-2)).toEqual([
    "warning: scan failed: no response",
    "warning: sealed-read: 2 calls to usual failed: 503",
  ]);
});
