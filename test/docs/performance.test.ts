import { expect, test } from "vitest";
import { productionSection, recoveryTable } from "../../scripts/build/performanceTables.ts";

test("the recovery table has a row for each condition of the chain that was measured", () => {
  const recoveries = [{ unavailableMs: 1_600, wholeMs: 3_000 }];
  const measured = [{ fault: "kill -9", subject: "ours", recoveries }];
  const chains = [{ fault: "kill -9, chain stopped", subject: "ours", recoveries }];
  expect(recoveryTable({ measured, chains: [] })).toHaveLength(2);
  expect(recoveryTable({ measured, chains }).slice(2)).toEqual([
    ["kill -9, chain stopped", "ours", "1,600", "1,600", "1,600", "3,000"],
  ]);
});

test("the first table refuses a report of only some rows", () => {
  const comparison = { idle: { ours: [3], etcd: [2] }, loads: [], failures: [] };
  expect(() => productionSection(comparison)).toThrow(
    /lacks the rows sidecars, put, txn, .*, large-80\./,
  );
});
