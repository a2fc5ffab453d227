import { expect, test } from "vitest";
import type { FaultInjector } from "../../../../scripts/lab/faultInjector.ts";
import { executeFault } from "../../../../scripts/lab/faults/executeFault.ts";
import {
  expectAfterCuts,
  expectAfterPartition,
  expectAfterReturn,
  expectOthersRegardless,
  expectRunningNodes,
  expectWithout,
} from "../../../../scripts/lab/faults/expectation.ts";
import { findUnmetExpectation } from "../../../../scripts/lab/faults/reaction.ts";
import { cutOffLabel } from "../../../../scripts/local/control/messages.ts";
import { noAgentLabel } from "../../../../scripts/local/observation.ts";
import {
  down,
  followerStatus,
  healthyObservation,
  leaderStatus,
  unrecordedLeaderStatus,
  withNode,
} from "./observations.ts";

const paused = { ...down, process: "paused", trouble: "paused" } as const;
const oneSurvivor = withNode(withNode(healthyObservation, 1, down), 2, down);

test("a restarted node is expected to rejoin the nodes that stayed up", () => {
  const killed = withNode(healthyObservation, 1, down);
  expect(expectAfterReturn("restart", [1], killed)).toMatchObject({
    sides: [[2, 3, 1]],
    leader: null,
    note: null,
  });
  expect(expectAfterReturn("wipe", [3], healthyObservation).sides).toEqual([[1, 2, 3]]);
});

test("a cold start is expected to go on without a suspended member", () => {
  const suspended = [{ endpoint: oneSurvivor.nodes[1]?.url ?? "" }];
  const before = withNode(oneSurvivor, 3, { status: { ...followerStatus(3, 1), suspended } });
  expect(expectAfterReturn("restart", [1], before)).toMatchObject({ sides: [[1, 3]], note: null });
  const allDown = withNode(oneSurvivor, 3, down);
  expect(expectAfterReturn("restart", [1, 3], allDown).unchecked).toEqual([1, 3]);
});

test("the cluster is not expected to serve if too few nodes stayed up, and the missing members are named", () => {
  const { sides, note } = expectAfterReturn("restart", [1], oneSurvivor);
  expect(sides).toEqual([[1], [3]]);
  expect(note).toContain("a cold start needs every member that is not suspended: node2 is down");
  expect(
    findUnmetExpectation(
      withNode(oneSurvivor, 1, {
        process: "runs",
        status: followerStatus(3, 1),
        trouble: "recovering",
      }),
      {
        sides,
        unchecked: [],
        leader: null,
      },
    ),
  ).toBe("node3 has not noticed yet that it has no quorum");
});

test("the cluster is expected to serve again once every member is running", () => {
  expect(expectAfterReturn("restart", [1, 2], oneSurvivor)).toMatchObject({
    sides: [[3, 1, 2]],
    note: null,
  });
});

test("a resumed member counts towards the quorum, unlike a restarted one", () => {
  const still = withNode(withNode(healthyObservation, 1, paused), 2, paused);
  expect(expectAfterReturn("resume", [1], still)).toMatchObject({ sides: [[3, 1]], note: null });
  expect(expectAfterReturn("restart", [1], still).note).toContain("node2 is paused");
});

test("a minority is expected to refuse requests, with a note that says why", () => {
  const all = withNode(oneSurvivor, 3, down);
  const note = expect.stringContaining(
    "a quorum is 2 of 3 members, and the largest connected group has 1;",
  );
  expect(expectAfterReturn("restart", [1], all)).toMatchObject({ sides: [[1]], note });
  expect(expectWithout([1, 2], healthyObservation)).toMatchObject({ sides: [[3]], note });
  expect(expectWithout([1], healthyObservation).note).toBeNull();
  expect(expectWithout([1, 2, 3], healthyObservation).note).toContain(
    "largest connected group has 0;",
  );
  expect(expectAfterPartition([1], withNode(healthyObservation, 2, down), false)).toMatchObject({
    note,
  });
  expect(expectOthersRegardless([1, 2, 3], healthyObservation).note).toBeNull();
});

test("a node that is partitioned in one direction only is not checked", () => {
  expect(expectAfterPartition([1], healthyObservation, false).sides).toEqual([[1], [2, 3]]);
  expect(expectAfterPartition([1], healthyObservation, true).sides).toEqual([[2, 3]]);
});

test("nodes at the ends of cut links may or may not serve, and the other nodes must serve", () => {
  expect(expectAfterCuts([1], healthyObservation)).toMatchObject({
    sides: [[2, 3]],
    unchecked: [1],
  });
  const cut = withNode(healthyObservation, 2, {
    marks: [{ text: "not heard by node3", hampers: true }],
  });
  expect(expectAfterCuts([1], cut)).toMatchObject({ sides: [[3]], unchecked: [1, 2] });
});

test("a fault's targets are not expected to serve, nor are nodes that were already partitioned or recovering", () => {
  const trouble = "no active leader is known";
  const recovering = { ...followerStatus(1, 1), role: "recovering" } as const;
  for (const change of [{ marks: [cutOffLabel] }, { status: recovering }]) {
    const unhealthy = withNode(healthyObservation, 3, { trouble, ...change });
    expect(expectWithout([1], unhealthy)).toMatchObject({ sides: [[2]], unchecked: [] });
    expect(expectOthersRegardless([1], unhealthy)).toMatchObject({ sides: [[2]], unchecked: [1] });
  }
});

test("a follower that only lagged before the leader was killed is expected to elect a new leader", () => {
  const trouble = "the leader was last heard from 2000 ms ago";
  expect(expectWithout([1], withNode(healthyObservation, 3, { trouble })).sides).toEqual([[2, 3]]);
});

test("a member that was considered unavailable and has recovered completes the quorum", () => {
  const before = withNode(healthyObservation, 2, { status: null, trouble: "does not answer" });
  const elected = withNode(withNode(healthyObservation, 1, down), 3, {
    status: leaderStatus(3, 2),
  });
  const after = withNode(elected, 2, { status: followerStatus(3, 2) });
  expect(findUnmetExpectation(after, expectWithout([1], before))).toBeNull();
});

test("a majority that loses the leader while the chain is down is expected to serve", () => {
  const chainless = { ...healthyObservation, head: null };
  expect(expectWithout([1], chainless)).toMatchObject({ sides: [[2, 3]], note: null });
  expect(expectAfterPartition([1], chainless, false)).toMatchObject({
    sides: [[1], [2, 3]],
    note: null,
  });
});

test("while the chain is down, a node is expected to rejoin if it has its disk and a quorum has stayed up", () => {
  const chainless = { ...healthyObservation, head: null };
  for (const act of ["restart", "rollback"] as const) {
    expect(expectAfterReturn(act, [1], chainless)).toMatchObject({
      sides: [[2, 3, 1]],
      note: null,
    });
  }
  expect(expectAfterReturn("wipe", [1], chainless)).toMatchObject({
    sides: [[2, 3]],
    note: expect.stringContaining("from an empty disk"),
  });
  expect(expectAfterReturn("restart", [1, 2], chainless)).toMatchObject({
    sides: [[3]],
    note: expect.stringContaining("unless a quorum has stayed up"),
  });
  expect(expectAfterReturn("resume", [3], withNode(chainless, 3, paused)).sides).toEqual([
    [1, 2, 3],
  ]);
});

test("a handover is refused while the chain is down, and the error names the alternative", async () => {
  const before = { ...healthyObservation, head: null };
  const context = { cluster: {} as FaultInjector, before, log: () => undefined };
  await expect(executeFault({ kind: "handover", to: "follower" }, context)).rejects.toThrow(
    "etcdctl move-leader",
  );
});

test("the contract is expected to name the leader, unless the chain is down or the node has a fault", () => {
  const expected = expectRunningNodes(healthyObservation);
  const unrecorded = withNode(healthyObservation, 2, { status: unrecordedLeaderStatus });
  expect(findUnmetExpectation(unrecorded, expected)).toBe(
    "node2 does not see its leader on the contract yet, for which most RPC providers must work",
  );
  expect(findUnmetExpectation({ ...unrecorded, head: null }, expected)).toBeNull();
  const marks = [{ text: "RPC is unreachable", hampers: true }];
  expect(findUnmetExpectation(withNode(unrecorded, 2, { marks }), expected)).toBeNull();
});

test("an impaired node is not expected to serve if it is unhealthy or restarts", () => {
  const marks = [cutOffLabel];
  const cut = withNode(healthyObservation, 2, { trouble: "no active leader is known", marks });
  expect(expectRunningNodes(cut).sides).toEqual([[1, 3]]);
  expect(expectAfterReturn("restart", [1], cut)).toMatchObject({
    sides: [[1], [3]],
    note: expect.stringContaining("needs every member that is not suspended: node2 (cut off)"),
  });
  const stillHealthy = withNode(healthyObservation, 2, { marks: [noAgentLabel] });
  expect(expectRunningNodes(stillHealthy).sides).toEqual([[1, 2, 3]]);
  expect(expectAfterReturn("restart", [2], stillHealthy).sides).toEqual([[1, 3]]);
  const slowed = withNode(healthyObservation, 2, {
    marks: [{ text: "clock +1h", hampers: false }],
  });
  expect(expectAfterReturn("restart", [2], slowed).sides).toEqual([[1, 3, 2]]);
});
