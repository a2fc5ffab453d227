import { expect, test } from "vitest";
import {
  type AnchoredWrite,
  type ChainHistory,
  checkAnchoredWrites,
  checkPayments,
} from "../../../../../scripts/lab/chaos/judge/chainHistory.ts";

const empty: ChainHistory = { payments: [], anchored: [], reverts: [], confirmations: 2 };
const revertAt10 = (depth: number) => ({ startedNs: 5, endedNs: 6, head: 10, depth });

test.each([
  { status: "paid", received: 1, block: 9, depth: 3, violations: 0 },
  { status: "paid", received: 2, block: 9, depth: 3, violations: 1 },
  { status: "paid", received: 0, block: 9, depth: 3, violations: 0 },
  { status: "paid", received: 0, block: 7, depth: 3, violations: 1 },
  { status: "paid", received: 0, block: 11, depth: 3, violations: 1 },
  { status: "paid", received: 0, block: 10, depth: 1, violations: 1 },
  { status: "not paid", received: 1, block: 9, depth: 3, violations: 1 },
  { status: "pending", received: 0, block: 0, depth: 3, violations: 1 },
] as const)(
  "$status in block $block with $received wei, after a revert of $depth: $violations violations",
  ({ depth, violations, ...payment }) => {
    const payments = [{ to: "0xcafe", ...payment }];
    const found = checkPayments({ ...empty, payments, reverts: [revertAt10(depth)] });
    expect(found.violations).toHaveLength(violations);
  },
);

test.each<[string, Partial<AnchoredWrite>, readonly RegExp[]]>([
  ["that its anchor covers", {}, []],
  ["before its anchor", { anchorIndex: 7 }, [/after entry 7 .* anchor was at 7/]],
  ["whose anchor a revert may have dropped", { anchorIndex: 7, endedNs: 9 }, []],
  ["that is the last, and unconfirmed", { isConfirmed: false }, [/no call was confirmed/]],
])("an anchored write %s", (_title, change, expected) => {
  const write = { startedNs: 1, endedNs: 2, isConfirmed: true, indexBefore: 7, anchorIndex: 8 };
  const history = { ...empty, anchored: [{ ...write, ...change }], reverts: [revertAt10(1)] };
  expect(checkAnchoredWrites(history).violations).toEqual(
    expected.map((pattern) => expect.stringMatching(pattern)),
  );
});
