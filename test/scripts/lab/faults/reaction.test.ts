import { expect, test } from "vitest";
import {
  findOutdatedNodes,
  findUnmetExpectation,
  hasFailedOver,
} from "../../../../scripts/lab/faults/reaction.ts";
import {
  down,
  followerStatus,
  healthyObservation,
  leaderStatus,
  withNode,
} from "./observations.ts";

const withAnyLeader = (...sides: readonly (readonly number[])[]) => ({
  sides,
  unchecked: [],
  leader: null,
});

test("a cluster that serves under one leader meets the expectation", () => {
  expect(findUnmetExpectation(healthyObservation, withAnyLeader([1, 2, 3]))).toBeNull();
});

test("nodes that serve under a reverted mandate are reported as outdated", () => {
  const mandate = healthyObservation.nodes[0]?.status?.leader?.mandate ?? expect.fail();
  expect(findOutdatedNodes(healthyObservation, mandate)).toBeNull();
  expect(findOutdatedNodes(healthyObservation, mandate - 1)).toContain(
    "node3 does not follow the chain's",
  );
});

test("a quorum that lost its leader has settled only once it has a new leader", () => {
  const killed = withNode(healthyObservation, 1, down);
  expect(findUnmetExpectation(killed, withAnyLeader([2, 3]))).toBe(
    "node2 has no reachable leader; node3 has no reachable leader",
  );
  const elected = withNode(killed, 2, { status: leaderStatus(2, 2) });
  expect(findUnmetExpectation(elected, withAnyLeader([2, 3]))).toBe(
    "node3 does not follow node2 yet",
  );
  const settled = withNode(elected, 3, { status: followerStatus(2, 2) });
  expect(findUnmetExpectation(settled, withAnyLeader([2, 3]))).toBeNull();
});

test("a failover has succeeded once another leader serves, even if a follower lags", () => {
  const killed = withNode(healthyObservation, 1, down);
  const elected = withNode(killed, 2, { status: leaderStatus(2, 2) });
  const starting = withNode(elected, 2, { trouble: "it does not serve yet" });
  const withoutFollower = withNode(healthyObservation, 3, down);
  expect(
    [elected, killed, starting, withoutFollower].map((after) =>
      hasFailedOver(healthyObservation, after),
    ),
  ).toEqual([true, false, false, false]);
});

test("a cluster has not settled while a leader serves in a term that should end", () => {
  const endedTerm = healthyObservation.nodes[0]?.status?.term ?? expect.fail();
  const expected = { ...withAnyLeader([2, 3]), unchecked: [1], endedTerm };
  expect(findUnmetExpectation(healthyObservation, expected)).toBe("node1 still leads");
  const later = { ...expected, endedTerm: endedTerm - 1 };
  expect(findUnmetExpectation(healthyObservation, later)).toBeNull();
});

test("a node that should serve but is down or unhealthy is reported by name", () => {
  const killed = withNode(healthyObservation, 3, down);
  expect(findUnmetExpectation(killed, withAnyLeader([1, 2, 3]))).toBe("node3 does not serve: down");
  const starting = withNode(healthyObservation, 2, { trouble: "the node is starting" });
  expect(findUnmetExpectation(starting, withAnyLeader([1, 2, 3]))).toContain(
    'node2 does not serve: it reports "the node is',
  );
});

test("a node without a quorum must stop serving, also in a partition", () => {
  const cut = withAnyLeader([1], [2, 3]);
  const elected = withNode(withNode(healthyObservation, 2, { status: leaderStatus(2, 2) }), 3, {
    status: followerStatus(2, 2),
  });
  expect(findUnmetExpectation(elected, cut)).toBe(
    "node1 has not noticed yet that it has no quorum",
  );
  const noticed = withNode(elected, 1, {
    trouble: "a quorum last confirmed this leader 1200 ms ago",
  });
  expect(findUnmetExpectation(noticed, cut)).toBeNull();
});

test("a starting node does not yet count as refusing requests", () => {
  const starting = withNode(healthyObservation, 1, {
    status: null,
    trouble: "does not answer (refused)",
  });
  expect(findUnmetExpectation(starting, withAnyLeader([1], [2, 3]))).toContain(
    "node1: does not answer (refused)",
  );
  const status = { ...followerStatus(1, 0), role: "unregistered" } as const;
  const unheard = withNode(healthyObservation, 1, { status, trouble: "it waits for the chain" });
  expect(findUnmetExpectation(unheard, withAnyLeader([1], [2, 3]))).toContain(
    "node1: it waits for the chain",
  );
});

test("an old leader that still thinks it leads does not hide the new one", () => {
  const elected = withNode(withNode(healthyObservation, 2, { status: leaderStatus(2, 2) }), 3, {
    status: followerStatus(2, 2),
  });
  expect(findUnmetExpectation(elected, withAnyLeader([1, 2, 3]))).toBe(
    "node1 does not follow node2 yet",
  );
});

test("a leadership transfer is complete once the successor leads", () => {
  expect(findUnmetExpectation(healthyObservation, { ...withAnyLeader([1, 2, 3]), leader: 2 })).toBe(
    "node2 is not the leader yet",
  );
  expect(
    findUnmetExpectation(healthyObservation, { ...withAnyLeader([1, 2, 3]), leader: 1 }),
  ).toBeNull();
});

test("if the leader is exempt from the checks, the other nodes may keep following it or elect another leader", () => {
  const expected = { ...withAnyLeader([2, 3]), unchecked: [1] };
  expect(findUnmetExpectation(healthyObservation, expected)).toBeNull();
  const unhealthy = withNode(healthyObservation, 1, { trouble: "no active leader is known" });
  expect(findUnmetExpectation(unhealthy, expected)).toBeNull();
  expect(findUnmetExpectation(withNode(healthyObservation, 1, down), expected)).toContain(
    "node2 has no reachable leader",
  );
});
