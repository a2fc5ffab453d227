import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  addItem,
  emptyIndex,
  itemsAt,
  removeItem,
} from "../../../../node/src/http/etcd/intervalIndex.ts";
import { type Interval, isWithin, singleKey, toBytes } from "../../../../node/src/store/bytes.ts";

const keys = ["", "a", "a\0", "ab", "b", "c", "d", "e", "\xff"].map(toBytes);
const key = fc.constantFrom(...keys);
const interval = fc.oneof(key.map(singleKey), fc.record({ from: key, to: fc.option(key) }));

test("the interval index finds exactly the items whose interval contains a key, as items are added and removed", async () => {
  const intervals = fc.array(interval, { minLength: 30, maxLength: 30 });
  const toggles = fc.array(fc.nat(29), { minLength: 60, maxLength: 120 });
  await fc.assert(
    fc.property(intervals, toggles, (all, toggled) => {
      const index = emptyIndex<number>();
      const added = new Map<number, Interval>();
      for (const item of toggled) {
        const own = all[item] ?? singleKey(toBytes(""));
        if (added.delete(item)) removeItem(index, own, item);
        else {
          addItem(index, own, item);
          added.set(item, own);
        }
        const expected = keys.map((each) =>
          [...added].flatMap(([one, within]) => (isWithin(each, within) ? [one] : [])).sort(),
        );
        expect(keys.map((each) => itemsAt(index, each).sort())).toEqual(expected);
      }
      for (const [item, own] of added) removeItem(index, own, item);
      expect(index).toEqual(emptyIndex());
    }),
    { seed: 1, numRuns: 30 },
  );
});

test("intervals that are added in order keep the tree shallow", () => {
  const index = emptyIndex<number>();
  for (let item = 10_000; item < 12_000; item += 1) {
    addItem(index, { from: toBytes(`${item}/`), to: toBytes(`${item}0`) }, item);
  }
  const treeDepth = (node: typeof index.root): number =>
    node === null ? 0 : 1 + Math.max(treeDepth(node.left), treeDepth(node.right));
  expect(treeDepth(index.root)).toBeLessThan(100);
});
