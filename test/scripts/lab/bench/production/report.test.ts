import { expect, test } from "vitest";
import type { LoadFigures, Round } from "../../../../../scripts/lab/bench/production/measure.ts";
import {
  formatComparison,
  listWarnings,
  tabulateComparison,
} from "../../../../../scripts/lab/bench/production/report.ts";

const cpuMicros = { members: 300, leader: 100, proxy: 0, generator: 40, relay: 7 };
const round: Round = {
  perSecond: 1_000,
  failed: 0,
  hasLeaderChanged: false,
  cpuMicros,
  peakMiB: 100,
};
const load: LoadFigures = { row: "put", isWarm: true, ours: [round], etcd: [round] };

function tabulate(changes: Partial<LoadFigures>) {
  return tabulateComparison({ loads: [{ ...load, ...changes }], failures: [] }).slice(1);
}

test.each([
  {
    ours: [9_000, 1_000, 3_000],
    etcd: [3_000, 2_000, 1_000],
    cells: ["3,000", "2,000", "1.50", "0.50 to 3.00"],
  },
  { ours: [100, 300], etcd: [100, 100], cells: ["200", "100", "2.00", "1.00 to 3.00"] },
])("a rate is the median of $ours, and its spread compares each round", ({ ours, etcd, cells }) => {
  const toRound = (perSecond: number) => ({ ...round, perSecond });
  const [rate] = tabulate({ ours: ours.map(toRound), etcd: etcd.map(toRound) });
  expect(rate).toEqual(["puts, 64 connections", "per second", ...cells]);
});

test("the processor time includes the proxy, but not the generator or the relay", () => {
  const [, cost] = tabulate({ etcd: [{ ...round, cpuMicros: { ...cpuMicros, proxy: 200 } }] });
  expect(cost?.slice(2, 5)).toEqual(["300", "500", "0.60"]);
});

test("large puts also show the highest memory of any round", () => {
  const rounds = { ours: [round, { ...round, peakMiB: 250 }, round], etcd: [round, round, round] };
  expect(tabulate(rounds)).toHaveLength(2);
  expect(tabulate({ ...rounds, row: "large-20" })[2]?.slice(2, 5)).toEqual(["250", "100", "2.50"]);
});

test("the idle figure includes work that only one round has, and a ratio to 0 is left out", () => {
  const [, idle] = tabulateComparison({
    idle: { ours: [2, 2, 8], etcd: [0, 2, 4] },
    loads: [],
    failures: [],
  });
  expect(idle?.slice(2)).toEqual(["4.0", "2.0", "2.00", "1.00 to -"]);
});

test("the report warns of everything that makes a figure unreliable", () => {
  expect(listWarnings({ loads: [load], failures: [] })).toEqual([]);
  const ours = [{ ...round, failed: 3 }];
  const etcd = [{ ...round, hasLeaderChanged: true }];
  const report = formatComparison({
    loads: [{ ...load, isWarm: false, ours, etcd }],
    failures: [{ row: "watch", error: "node2 is not running" }],
  });
  expect(report.split("\n").slice(-4)).toEqual([
    "warning: watch failed: node2 is not running",
    "warning: put: the warm-up was cut short; raise --warm-up",
    "warning: put: dstack-cluster failed 3 of its calls",
    "warning: put: the leader of etcd changed",
  ]);
});
