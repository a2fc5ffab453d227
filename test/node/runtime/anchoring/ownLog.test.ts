import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { findLeaderOfOwnLog } from "../../../../node/src/runtime/anchoring/ownLog.ts";
import { a, a2, b, c } from "../../consensus/boots.ts";
import { createServingCluster } from "../../consensus/protocol/cluster.ts";
import { view } from "../../consensus/protocol/forkedLogs.ts";
import { makePrepare, receive } from "../../consensus/support.ts";

test("12.12 a member that has promised a later term sends no anchored call to its former leader", () => {
  const cluster = createServingCluster([a, b, c]);
  expect(findLeaderOfOwnLog(cluster.replica(b))).toMatchObject({ member: a.member, term: 1 });
  cluster.take(b, receive(a2, makePrepare(view, { term: term(2) })));
  expect(findLeaderOfOwnLog(cluster.replica(b))).toBeNull();
});
