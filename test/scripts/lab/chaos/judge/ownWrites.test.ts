import { expect, test } from "vitest";
import type { Operation } from "../../../../../scripts/lab/chaos/history.ts";
import { judge } from "../../../../../scripts/lab/chaos/judge/judge.ts";
import { findOwnWriteViolations } from "../../../../../scripts/lab/chaos/judge/ownWrites.ts";
import { validEvidence } from "./history.ts";

test("a watch that begins before the put of its connection is a violation", () => {
  const read = { node: "node2", reader: "watch", putRevision: 8 } as const;
  const readsAfterPuts = [7, 8, 9].map((seenRevision) => ({ ...read, seenRevision }));
  expect(judge({ ...validEvidence, readsAfterPuts }).findings).toEqual([
    { check: "local reads and new watches see own writes", text: expect.stringMatching(/ 7$/) },
  ]);
});

test.each([
  { node: 1, index: 7, violations: 1 },
  { node: 1, index: 8, violations: 0 },
  { node: 2, index: 7, violations: 0 },
  { node: null, index: 7, violations: 0 },
])(
  "a local read of index $index at node $node, after node 1 acknowledged index 8, has $violations violations",
  ({ node, index, violations }) => {
    const common = { client: 0, outcome: "ok", invokedNs: 0, completedNs: 0 };
    const operations = [
      { ...common, kind: "increment", node: 1, index: 8 },
      { ...common, kind: "local-read", node, index },
    ] as Operation[];
    expect(findOwnWriteViolations([], operations)).toHaveLength(violations);
  },
);
