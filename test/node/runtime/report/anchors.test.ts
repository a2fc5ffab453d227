import { expect, test } from "vitest";
import {
  findReportedRollback,
  measureAnchorOverdueMs,
} from "../../../../node/src/runtime/report/anchors.ts";
import { a, a2, b, b2, c, c2 } from "../../consensus/boots.ts";
import { createCluster, createServingCluster } from "../../consensus/protocol/cluster.ts";
import {
  cold,
  coldBeginning,
  genesis,
  log,
  makeAnchor,
  view,
} from "../../consensus/protocol/forkedLogs.ts";
import { emptyDisk, propose } from "../../consensus/support.ts";

test("an anchor is overdue after its own interval, unless the last one covers the log", () => {
  const cluster = createServingCluster([a, b, c], { anchorEveryMs: 2_000, checkpointMs: 500 });
  const measure = () => measureAnchorOverdueMs(cluster.replica(b));
  cluster.take(a, propose(1));
  cluster.pass(2_000);
  expect(measure()).toBe(0);
  cluster.pass(1_000);
  expect(measure()).toBe(1_000);
  cluster.show({ ...view, anchor: makeAnchor(genesis) });
  cluster.pass(3_000);
  expect(measure()).toBe(0);
});

test("an anchor that the chain has dropped is overdue until the contract shows it again", () => {
  const cluster = createServingCluster([a, b, c], { anchorEveryMs: 3_600_000 });
  const anchored = { ...view, anchor: makeAnchor(genesis) };
  cluster.take(a, propose(1));
  cluster.show(anchored);
  cluster.pass(1_000);
  for (const overdueMs of [1_000, 2_000]) {
    cluster.show(view);
    cluster.pass(1_000);
    expect(measureAnchorOverdueMs(cluster.replica(b))).toBe(overdueMs);
  }
  cluster.take(a, propose(2), propose(3), propose(4));
  cluster.show(anchored);
  cluster.pass(1_000);
  expect(measureAnchorOverdueMs(cluster.replica(b))).toBe(0);
});

test("a cluster that does not anchor has no overdue anchor", () => {
  expect(measureAnchorOverdueMs(createServingCluster([a]).replica(a))).toBeNull();
});

test.each([
  { logs: "end before it", anchor: { ...makeAnchor(genesis), index: 9 }, isRollback: true },
  { logs: "are overtaken", anchor: makeAnchor(coldBeginning), isRollback: true },
  { logs: "may hold it", anchor: makeAnchor(genesis), isRollback: false },
])(
  "a member that does not lead compares the anchor with logs that $logs",
  ({ anchor, isRollback }) => {
    const cluster = createCluster([]);
    for (const one of [a2, b2, c2]) cluster.start(one, { ...emptyDisk, entries: log });
    cluster.show({ ...cold, anchor });
    cluster.pass(500);
    const expected = isRollback ? { anchorIndex: anchor.index, lastIndex: 3 } : null;
    expect(findReportedRollback(cluster.replica(b2))).toEqual(expected);
  },
);
