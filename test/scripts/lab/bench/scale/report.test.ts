import { expect, test } from "vitest";
import {
  compareFigures,
  type Figure,
  formatScale,
} from "../../../../../scripts/lab/bench/scale/report.ts";
import type { RowId } from "../../../../../scripts/lab/bench/scale/rows.ts";

function figure(
  row: RowId,
  side: Figure["side"],
  value: number,
  caveat: Figure["caveat"] = null,
): Figure {
  return { row, side, value, caveat };
}

const pair = (row: RowId, ours: number, etcd: number) => [
  figure(row, "ours", ours),
  figure(row, "etcd", etcd),
];

test.each([
  ["values", "values.memory", 120, true],
  ["values", "values.memory", 121, false],
  ["values", "values.restart", 99, true],
  ["values", "values.restart", 100, false],
  ["puts", "puts.64", 150, true],
  ["puts", "puts.64", 149, false],
  ["leases", "leases.idle", 2.9, true],
  ["leases", "leases.idle", 3, false],
  ["keys", "keys.peak", 1, null],
] as const)(
  "benchmark %s, metric %s: when we measure %d and etcd 100, the target is met: %s",
  (part, id, ours, isMet) => {
    const row = compareFigures(part, 1, pair(id, ours, 100)).find((each) => each.id === id);
    expect(row).toMatchObject({ ours, etcd: 100, ratio: ours / 100, isMet });
  },
);

test("goals that are a ratio to etcd are not evaluated without etcd", () => {
  const figures = [figure("leases.idle", "ours", 1), figure("watchers.put", "ours", 500)];
  expect(compareFigures("leases", 1, figures)).toMatchObject([{ ratio: null, isMet: true }]);
  expect(compareFigures("watchers", 1, figures)).toMatchObject([{ ours: 500, isMet: null }]);
});

test("the large store meets its goal only under an enforced memory limit", () => {
  const verdict = (caveat: Figure["caveat"]) =>
    compareFigures("large", 1, [figure("large.verified", "ours", 1_000_000, caveat)]).at(-1)?.isMet;
  expect(verdict(null)).toBe(true);
  expect(verdict("unlimited")).toBeNull();
});

test("the table shows sizes, ratios, goals, estimates, missing figures and failures", () => {
  const figures = [
    ...pair("keys.memory", 1_500, 500),
    figure("keys.list", "ours", 2),
    figure("keys.list", "etcd", 80, "estimate"),
  ];
  const report = formatScale({
    size: 0.5,
    rows: compareFigures("keys", 0.5, figures),
    failures: [{ part: "keys", reason: "node4 has ended" }],
    notes: ["A note."],
  });
  expect(report).toMatch(/^keys: 500,000 keys of 100 bytes$/m);
  expect(report).toMatch(
    /^ +memory after a restart, MiB +1,500 +500 +3\.00× +at most 2× +missed$/m,
  );
  expect(report).toMatch(/^ +a paged list, s +2\.00 +~80\.00 +~0\.025× +at most 0\.1× +met$/m);
  expect(report).toMatch(/^ +a new member, s +- +- +- +below 1×$/m);
  expect(report).toMatch(/~ is an estimate.*\nA note\.\nkeys failed: node4 has ended$/);
});
