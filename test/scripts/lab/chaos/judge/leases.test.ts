import { expect, test } from "vitest";
import type { Change } from "../../../../../scripts/lab/chaos/judge/changes.ts";
import { findLeaseViolations } from "../../../../../scripts/lab/chaos/judge/leases.ts";

const deletions = (...keys: readonly string[]): readonly Change[] =>
  keys.map((key) => ({ key, value: null }));
const lease = { name: "lease 1", keys: ["a", "b"], keptUntil: 100 };
/** @param ends for each revision: when the watch reported it, and the deleted keys */
const findViolations = (ends: readonly (readonly [at: number, changes: readonly Change[]])[]) => {
  const observed = new Map(ends.map(([at, changes], nth) => [nth + 2, { at, changes }]));
  return findLeaseViolations([lease], { observed }, 200);
};

test("a lease whose keys are all deleted at once and on time passes", () => {
  expect(findViolations([[100, deletions("a", "b", "c")]])).toEqual([]);
});

test("a lease that expires early, in parts, or never is a violation", () => {
  expect(findViolations([[90, deletions("a", "b")]])).toEqual([
    "lease 1 expired 10 too early, at revision 2",
  ]);
  expect(
    findViolations([
      [100, deletions("a")],
      [101, deletions("b")],
    ]),
  ).toEqual(["the keys of lease 1 were deleted at revisions 2 and 3"]);
  expect(findViolations([[100, deletions("a")]])).toEqual([
    "the keys of lease 1 were deleted at revisions 2 and never",
  ]);
  expect(findViolations([[100, deletions("c")]])).toEqual(["lease 1 never expired"]);
});
