import { expect, test } from "vitest";
import { nodesToDisconnect } from "../../../../scripts/lab/containers/networkFaults.ts";

const all = { numbers: [1, 2, 3] };

test("whoever is alone leaves the network of all", () => {
  expect(nodesToDisconnect(all, { numbers: [2] })).toEqual([2]);
  expect(nodesToDisconnect(all, { numbers: [1, 3] })).toEqual([2]);
  expect(nodesToDisconnect(all, { numbers: [1, 2, 3] })).toEqual([]);
});

test("of a pair only one leaves, and none where both are on one side or on neither", () => {
  const pair = { numbers: [1, 4] };
  expect(nodesToDisconnect(pair, { numbers: [1, 2] })).toEqual([1]);
  expect(nodesToDisconnect(pair, { numbers: [1, 4] })).toEqual([]);
  expect(nodesToDisconnect(pair, { numbers: [2], from: [1, 3] })).toEqual([]);
});

test("two who would lose one another as well are not parted from the rest", () => {
  expect(() => nodesToDisconnect({ numbers: [1, 2, 3, 4] }, { numbers: [1, 2] })).toThrow(
    "expected one node",
  );
});
