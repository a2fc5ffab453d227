import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  findOrderViolations,
  findOverlaps,
  type OrderedOperation,
} from "../../../../../scripts/lab/chaos/judge/counterHistory.ts";
import {
  type CounterOperation,
  counterModel,
} from "../../../../../scripts/lab/chaos/judge/counterModel.ts";
import { checkLinearizable } from "../../../../../scripts/lab/chaos/judge/linearizability.ts";

const never = Number.POSITIVE_INFINITY;

test("an increment without a response may take effect at any time after its call", () => {
  const unknown: OrderedOperation = {
    id: 1,
    kind: "increment",
    before: 0,
    after: 3,
    invoked: 5,
    returned: never,
  };
  const early: OrderedOperation = {
    id: 2,
    kind: "read",
    before: 3,
    after: 3,
    invoked: 1,
    returned: 4,
  };
  expect(findOrderViolations([unknown, early])).toEqual([{ earlier: early, later: unknown }]);
  const concurrent = { ...early, returned: 6 };
  expect(findOrderViolations([unknown, concurrent])).toEqual([]);
});

/**
 * Calls whose order follows from their responses, at random times: increments by different amounts, and reads of values
 * that existed. Half of all such histories are not linearizable.
 */
const history = fc
  .array(
    fc.record({
      isRead: fc.boolean(),
      from: fc.integer({ min: 0, max: 12 }),
      length: fc.integer({ min: 1, max: 12 }),
      sees: fc.nat(),
      answered: fc.boolean(),
    }),
    { minLength: 1, maxLength: 7 },
  )
  .map((calls) => {
    const increments = calls.filter(({ isRead }) => !isRead);
    const values = [0];
    for (const order of increments.keys()) values.push((values.at(-1) ?? 0) + 2 ** order);
    let next = 0;
    return calls.map(({ isRead, from, length, sees, answered }, id): OrderedOperation => {
      const invoked = from + id / 100;
      const ended = from + length + id / 100 + 0.005;
      if (isRead) {
        const value = values[sees % values.length] ?? 0;
        return { id, kind: "read", before: value, after: value, invoked, returned: ended };
      }
      next += 1;
      const [before = 0, after = 0] = values.slice(next - 1, next + 1);
      const returned = answered ? ended : never;
      return { id, kind: "increment", before, after, invoked, returned };
    });
  });

/** The input for the general search: an increment by its amount. All calls are answered in the end. */
function toCounterOperation({
  kind,
  before,
  after,
  invoked,
  returned,
}: OrderedOperation): CounterOperation {
  // If the log has it, it did happen, so it counts as answered late.
  const ended = returned === never ? 1_000 + invoked : returned;
  return kind === "read"
    ? { input: { kind: "read" }, output: after, invoked, returned: ended }
    : { input: { kind: "increment", by: after - before }, output: after, invoked, returned: ended };
}

test("the counter check agrees with the general linearizability search", async () => {
  await fc.assert(
    fc.property(history, (placed) => {
      const { linearizable } = checkLinearizable(counterModel, placed.map(toCounterOperation));
      return (findOrderViolations(placed).length === 0) === linearizable;
    }),
    { numRuns: 3_000 },
  );
});

test("overlapping increments are detected, and adjacent ones are accepted", () => {
  const step = (id: number, before: number, after: number): OrderedOperation => ({
    id,
    kind: "increment",
    before,
    after,
    invoked: id,
    returned: id + 0.5,
  });
  expect(findOverlaps([step(1, 0, 2), step(2, 2, 5)])).toEqual([]);
  expect(findOverlaps([step(1, 0, 2), step(2, 1, 5)])).toHaveLength(1);
});
