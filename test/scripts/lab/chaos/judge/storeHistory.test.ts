import { expect, test } from "vitest";
import type { Change } from "../../../../../scripts/lab/chaos/judge/changes.ts";
import {
  findStoreViolations,
  type StoredKey,
  type StoreHistory,
  type StoreOperation,
  type Transaction,
} from "../../../../../scripts/lab/chaos/judge/storeHistory.ts";

const put = (key: string, value: string): Change => ({ key, value });
const held = (key: string, value: string, modRevision: number): StoredKey => ({
  key,
  value,
  modRevision,
});

type OperationFields = Partial<Omit<Transaction, "id">> & {
  readonly at: readonly [invoked: number, returned: number];
  /** The response; null if there was none. */
  readonly said: StoreOperation["output"];
};

function operation(
  id: string,
  { at: [invoked, returned], said, ...overrides }: OperationFields,
): StoreOperation {
  const guard = { key: "k/a", modRevision: 0 };
  return {
    input: { id, guard, puts: [], deletes: [], ...overrides },
    output: said,
    invoked,
    returned,
  };
}

const first = operation("first", {
  puts: ["k/a", "k/b"],
  at: [0, 10],
  said: { revision: 2, succeeded: true, held: [held("k/a", "first", 2), held("k/b", "first", 2)] },
});
const second = operation("second", {
  guard: { key: "k/a", modRevision: 2 },
  puts: ["k/a"],
  deletes: ["k/b"],
  at: [5, Number.POSITIVE_INFINITY],
  said: null,
});
const reading = operation("reading", {
  at: [20, 30],
  said: { revision: 4, succeeded: false, held: [held("k/a", "second", 3)] },
});

/** Two writes, one of them without a response, and one read. Revision 4 comes from somebody else. */
const validHistory: StoreHistory = {
  prefix: "k/",
  operations: [first, second, reading],
  refused: new Set(["never"]),
  observed: new Map([
    [2, { at: 0, changes: [put("k/a", "first"), put("k/b", "first")] }],
    [3, { at: 0, changes: [{ key: "k/b", value: null }, put("k/a", "second")] }],
    [4, { at: 0, changes: [put("counter", "7")] }],
  ]),
};

const withResponse = (to: StoreOperation, output: Partial<StoreOperation["output"]>) => ({
  ...validHistory,
  operations: validHistory.operations.map((each) =>
    each === to && each.output !== null ? { ...each, output: { ...each.output, ...output } } : each,
  ),
});
const withWatchEvents = (revision: number, changes: readonly Change[]) => ({
  ...validHistory,
  observed: new Map([...validHistory.observed, [revision, { at: 0, changes }]]),
});

test("a linearizable history of transactions has no violations", () => {
  expect(findStoreViolations(validHistory)).toEqual([]);
});

test("a response older than an earlier acknowledged write is a violation", () => {
  const stale = { revision: 1, succeeded: true, held: [] };
  const wrong = findStoreViolations({
    ...withResponse(reading, stale),
    observed: new Map([...withWatchEvents(1, []).observed]),
  });
  expect(wrong).toEqual(["first (to 2) ended before reading (from 1) began"]);
});

test("an ignored transaction comparison is detected in responses and in writes", () => {
  expect(findStoreViolations(withResponse(reading, { succeeded: true }))).toEqual([
    "reading returned succeeded=true at revision 4, which contradicts its guard",
  ]);
  const blind = { ...second, input: { ...second.input, guard: { key: "k/b", modRevision: 0 } } };
  expect(findStoreViolations({ ...validHistory, operations: [first, blind, reading] })).toEqual([
    expect.stringMatching(/^second left .* at 3, after /),
  ]);
});

test("a partly applied transaction is a violation", () => {
  expect(findStoreViolations(withWatchEvents(3, [put("k/a", "second")]))).toContainEqual(
    expect.stringMatching(/^second left /),
  );
});

test("a write that is duplicated, was rejected or was never requested is a violation", () => {
  expect(findStoreViolations(withWatchEvents(5, [put("k/a", "second")]))).toEqual([
    "second was applied twice, at revisions 3 and 5",
  ]);
  expect(findStoreViolations(withWatchEvents(5, [put("k/a", "never")]))).toEqual([
    "never was reported as definitely failed, but wrote revision 5",
  ]);
  expect(findStoreViolations(withWatchEvents(5, [put("k/a", "who")]))).toEqual([
    "no client requested who, which was written at revision 5",
  ]);
  expect(findStoreViolations(withWatchEvents(5, [{ key: "k/a", value: null }]))).toEqual([
    "no client requested the deletions at revision 5",
  ]);
});

test("an acknowledged write that no watch reports is a violation", () => {
  expect(findStoreViolations(withWatchEvents(2, [put("counter", "1")]))).toContain(
    "first returned succeeded=true at revision 2, which contradicts the watch events",
  );
  expect(findStoreViolations(withResponse(first, { revision: 9 }))).toContain(
    "no watch reported the revision in the response to first",
  );
});
