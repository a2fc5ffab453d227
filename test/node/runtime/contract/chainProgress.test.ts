import { expect, test } from "vitest";
import {
  chooseProofCheck,
  listProofBlocks,
  measureProgress,
  recordHead,
} from "../../../../node/src/runtime/contract/chainProgress.ts";

/** There is one block a second. */
const at = (number: number) => ({
  number: BigInt(number),
  hash: `${number}`,
  timestampMs: number * 1_000,
});
const clocks = { nowMs: 0, dateMs: 100_000 };

test.each([
  [[10], 1, { height: 10n, lagMs: 90_000 }],
  [[10, 99], 1, { height: 99n, lagMs: 1_000 }],
  [[100, 10, 99], 2, { height: 99n, lagMs: 1_000 }],
  [[10, 5_000, 20], 2, { height: 20n, lagMs: 80_000 }],
  [[100], 2, null],
])("the progress of endpoints at %j is that of the best %i", (numbers, quorum, expected) => {
  const heads = numbers.map((number) => recordHead(undefined, at(number), 0));
  expect(measureProgress(heads, quorum, clocks)).toEqual(expected);
});

test("the time between two reads is not lag", () => {
  expect(measureProgress([recordHead(undefined, at(40), -60_000)], 1, clocks)?.lagMs).toBe(0);
});

test("a stuck endpoint falls behind even if the date stands still", () => {
  const head = recordHead(recordHead(undefined, at(100), -50_000), at(100), 0);
  expect(measureProgress([head], 1, clocks)?.lagMs).toBe(50_000);
});

test("14.4 a node that is behind still checks the blocks that it has", () => {
  const checks = [10n, 11n].map((number) =>
    chooseProofCheck(number, { height: 10n, lagMs: 90_000 }),
  );
  expect(checks).toEqual(["by-chain", "alone"]);
});

test.each([
  [90_000, 99, 99],
  [90_000, 10, 8],
  [1_000, 99, 8],
])(
  "14.5 with a lag of %i ms, and a statement of block %i, a proof names block %i",
  (lagMs, stated, named) => {
    expect(listProofBlocks(at(8), [at(stated)], { height: 10n, lagMs })[0]).toEqual(at(named));
  },
);
