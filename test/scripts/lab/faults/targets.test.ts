import { expect, test } from "vitest";
import { parseTarget, resolveTargets } from "../../../../scripts/lab/faults/targets.ts";
import { down, followerStatus, healthyObservation, withNode } from "./observations.ts";

test("role names and node numbers are parsed as targets", () => {
  const words = ["leader", "follower", "all", "2", "node3", "99"];
  expect(words.map(parseTarget)).toEqual(["leader", "follower", "all", 2, 3, 99]);
});

test.for(["0", "100", "node", "leaders", "", "-1"])("%j is not a target", (word) => {
  expect(() => parseTarget(word)).toThrow(
    "Expected leader, follower, all, or the number of a node",
  );
});

test("targets resolve to the nodes that have the role now, without duplicates", () => {
  expect(resolveTargets(["leader"], healthyObservation)).toEqual([1]);
  expect(resolveTargets(["follower"], healthyObservation)).toEqual([2]);
  expect(resolveTargets([3, "all"], healthyObservation)).toEqual([3, 1, 2]);
});

test("the target `follower` prefers a healthy follower", () => {
  const unhealthy = withNode(healthyObservation, 2, {
    trouble: "the leader was last heard from 2000 ms ago",
  });
  expect(resolveTargets(["follower"], unhealthy)).toEqual([3]);
  const both = withNode(unhealthy, 3, { trouble: "no active leader is known" });
  expect(resolveTargets(["follower"], both)).toEqual([2]);
});

test("a target that matches no node is an error", () => {
  const leaderless = withNode(healthyObservation, 1, down);
  expect(() => resolveTargets(["leader"], leaderless)).toThrow("the cluster has no leader");
  const oneSurvivor = withNode(withNode(healthyObservation, 2, down), 3, down);
  expect(() => resolveTargets(["follower"], oneSurvivor)).toThrow("the cluster has no follower");
  expect(() => resolveTargets([4], healthyObservation)).toThrow(
    "node4 is unknown; expected one of node1, node2, node3",
  );
});

test("the target `leader` picks the node with the newer term if two nodes claim to lead", () => {
  const status = { ...followerStatus(3, 2), role: "leader" } as const;
  expect(resolveTargets(["leader"], withNode(healthyObservation, 3, { status }))).toEqual([3]);
});
