import { expect, test } from "vitest";
import { nodesToDisconnect } from "../../../../scripts/lab/containers/networkFaults.ts";

const all = { numbers: [1, 2, 3] };

test("the node that is alone on its side is disconnected from a shared network", () => {
  expect(nodesToDisconnect(all, { numbers: [2] })).toEqual([2]);
  expect(nodesToDisconnect(all, { numbers: [1, 3] })).toEqual([2]);
  expect(nodesToDisconnect(all, { numbers: [1, 2, 3] })).toEqual([]);
});

test("one of two nodes is disconnected from their shared network only if the partition separates them", () => {
  const pair = { numbers: [1, 4] };
  expect(nodesToDisconnect(pair, { numbers: [1, 2] })).toEqual([1]);
  expect(nodesToDisconnect(pair, { numbers: [1, 4] })).toEqual([]);
  expect(nodesToDisconnect(pair, { numbers: [2], from: [1, 3] })).toEqual([]);
});

test("a partition that would also separate two nodes of one side is rejected", () => {
  expect(() => nodesToDisconnect({ numbers: [1, 2, 3, 4] }, { numbers: [1, 2] })).toThrow(
    "expected one node",
  );
});
