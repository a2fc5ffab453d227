import { expect, test } from "vitest";
import {
  type AnchoredWrite,
  type ChainHistory,
  checkAnchoredWrites,
  checkPayments,
} from "../../../../../scripts/lab/chaos/judge/chainHistory.ts";

const empty: ChainHistory = { payments: [], anchored: [], reverts: [{ startedNs: 5, endedNs: 6 }] };

test.each([
  { status: "paid", received: 1, violations: 0 },
  { status: "paid", received: 2, violations: 1 },
  { status: "paid", received: 0, violations: 1 },
  { status: "not paid", received: 1, violations: 1 },
  { status: "pending", received: 0, violations: 1 },
] as const)("$status with $received wei: $violations violations", ({ violations, ...payment }) => {
  const found = checkPayments({ ...empty, payments: [{ to: "0xcafe", ...payment }] });
  expect(found.violations).toHaveLength(violations);
});

test.each<[string, Partial<AnchoredWrite>, readonly RegExp[]]>([
  ["that its anchor covers", {}, []],
  ["before its anchor", { anchorIndex: 7 }, [/after entry 7 .* anchor was at 7/]],
  ["whose anchor a revert may have dropped", { anchorIndex: 7, endedNs: 9 }, []],
  ["that is the last, and unconfirmed", { isConfirmed: false }, [/no call was confirmed/]],
])("an anchored write %s", (_title, change, expected) => {
  const write = { startedNs: 1, endedNs: 2, isConfirmed: true, indexBefore: 7, anchorIndex: 8 };
  const history = { ...empty, anchored: [{ ...write, ...change }] };
  expect(checkAnchoredWrites(history).violations).toEqual(
    expected.map((pattern) => expect.stringMatching(pattern)),
  );
});
