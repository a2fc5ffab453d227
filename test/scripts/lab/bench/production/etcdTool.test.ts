import { expect, test } from "vitest";
import { parseRate } from "../../../../../scripts/lab/bench/production/etcdTool.ts";
import { tabulateEtcdTool } from "../../../../../scripts/lab/bench/production/report.ts";

const summary = "Summary:\n  Total:\t2.0503 secs.\n  Requests/sec:\t1462.9933\n";

test("the rate of etcd's tool counts only if no call failed", () => {
  expect(parseRate(summary)).toBe(1_463);
  const failed = `${summary}\nError distribution:\n  [3]\tetcdserver: too many requests\n`;
  expect(() => parseRate(failed)).toThrow("too many requests");
  expect(() => parseRate("usage: ls")).toThrow("printed no rate");
});

test("a row of etcd's tool has the medians, their ratio and the spread of the rounds", () => {
  const row = { label: "puts", isSecured: true, ours: [900, 3_000, 1_200], etcd: [1e3, 1e3, 1e3] };
  expect(tabulateEtcdTool([row])[1]).toEqual([
    "puts",
    "yes",
    "1,200",
    "1,000",
    "1.20",
    "0.90 to 3.00",
  ]);
});
