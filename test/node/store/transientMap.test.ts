import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { TransientMap } from "../../../node/src/store/transientMap.ts";

const operation = fc.record({
  kind: fc.constantFrom("set", "set", "set", "delete", "clear", "open", "next", "next", "close"),
  key: fc.nat(4),
  value: fc.nat(),
  method: fc.constantFrom<"keys" | "values" | typeof Symbol.iterator>(
    "keys",
    "values",
    Symbol.iterator,
  ),
});
type Operation = typeof operation extends fc.Arbitrary<infer Value> ? Value : never;

/** @returns everything that a caller can observe after each operation */
function observe(
  map: Map<number, number> | TransientMap<number, number>,
  operations: readonly Operation[],
): unknown[] {
  const iterators: Iterator<unknown>[] = [];
  return operations.map(({ kind, key, value, method }) => {
    const actions = {
      set: () => map.set(key, value) === map,
      delete: () => map.delete(key),
      clear: () => map.clear(),
      open: () => iterators.push(map[method]()),
      next: () => iterators[value % iterators.length]?.next(),
      close: () => void iterators.pop()?.return?.(),
    };
    return [actions[kind](), map.size, map.has(key), map.get(key), [...map]];
  });
}

test("TransientMap behaves like a Map, also if it changes during iterations", async () => {
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 80, size: "max" }), (operations) => {
      expect(observe(new TransientMap(), operations)).toEqual(observe(new Map(), operations));
    }),
  );
});

test("TransientMap keeps replacing its Map after an iteration that ended early", () => {
  const map = new TransientMap<number, number>().set(0, 0).set(1, 1);
  const [oldest] = map.keys();
  const set = vi.spyOn(Map.prototype, "set");
  onTestFinished(() => set.mockRestore());
  for (let key = 2; key < 102; key += 1) map.set(key, key).delete(key);
  const { contexts } = set.mock;
  const [writeCount, mapCount] = [contexts.length, new Set(contexts).size];
  expect(oldest).toBe(0);
  expect(mapCount).toBeGreaterThan(10);
  expect(writeCount).toBeLessThan(200);
});
