/** protocol.md, 3.5 and 3.6: a member is admitted again before the log shows that its removal is committed. */
import { expect, test } from "vitest";
import { maySnapshotAt } from "../../../../node/src/consensus/replication/snapshotTransfer.ts";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { a, b, c, c2 } from "../boots.ts";
import { lastPosition, makeAppend, receive, stepAll, termStart } from "../support.ts";
import { createFollower, extendLog, log, view } from "./forkedLogs.ts";

const removed = extendLog(log, [2, termStart([a, b])]);

function receiveCommitted(entries: readonly Entry[]) {
  return receive(
    a,
    makeAppend(view, { term: lastPosition(entries).term, entries, commitIndex: entries.length }),
  );
}

test("3.5 equal logs find the same boot valid, whenever their replicas learned of the removal's commit", () => {
  const readmitted = extendLog(removed, [3, termStart([a, b, c2])]);
  const validBoots = [[removed, readmitted], [readmitted]].map((logs) =>
    stepAll(createFollower(), logs.map(receiveCommitted)).replica.membership.valid.get(c.member),
  );
  expect(validBoots).toEqual([c.bootKey, c.bootKey]);
});

test("3.6 no snapshot is taken while a removed member keeps its boot", () => {
  const settled = extendLog(removed, [2, { kind: "mark" }]);
  const { replica } = stepAll(createFollower(), [receiveCommitted(settled)]);
  expect([1, 3, 4, 5].filter((index) => maySnapshotAt(replica, index))).toEqual([1, 3, 5]);
});
