/** If the first test fails, run `node scripts/build/performanceTables.ts`. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { fillTables, pagePath, recoveryTable } from "../../scripts/build/performanceTables.ts";

const page = readFileSync(pagePath, "utf8");

test("the tables on the performance page equal those generated from the measurements", () => {
  expect(fillTables(page)).toBe(page);
});

test("the generator restores tables that were edited by hand, and keeps the text around them", () => {
  const edited = page.replace(/(<!-- generated: \S+ -->).*?(<!-- end -->)/gs, "$1\n| 1 |\n$2");
  expect(edited).not.toBe(page);
  expect(fillTables(edited)).toBe(page);
});

test("the generator refuses a page that lacks one of the tables", () => {
  const shortened = page.replace("<!-- generated: recovery -->", "");
  expect(() => fillTables(shortened)).toThrow('The page has no table "recovery".');
});

test("the recovery table has a row for each condition of the chain that was measured", () => {
  const recoveries = [{ unavailableMs: 1_600, wholeMs: 3_000 }];
  const measured = [{ fault: "kill -9", subject: "ours", recoveries }];
  const chains = [{ fault: "kill -9, chain stopped", subject: "ours", recoveries }];
  expect(recoveryTable({ measured })).toHaveLength(2);
  expect(recoveryTable({ measured, chains }).slice(2)).toEqual([
    ["kill -9, chain stopped", "ours", "1,600", "1,600", "1,600", "3,000"],
  ]);
});
