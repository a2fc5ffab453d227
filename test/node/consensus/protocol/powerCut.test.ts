/**
 * protocol.md, 8.3: only the leader can ask for a cold start, and its transactions may fail. Its wallet may be empty,
 * or its endpoint may accept none.
 */
import { expect, test } from "vitest";
import { a, a2, b, b2, c, c2 } from "../boots.ts";
import { findEffects, makeRoster, makeView } from "../support.ts";
import { createServingCluster } from "./cluster.ts";
import { runWithContract } from "./fakeContract.ts";

test.each([
  { says: "a leader whose transactions are mined", paying: [a2, b2, c2] },
  { says: "a leader whose transactions fail", paying: [b2, c2] },
])("8.3 a cluster recovers from a power cut under $says", ({ paying }) => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(1_000);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  const all = [a2, b2, c2];
  for (const [at, one] of all.entries()) cluster.start(one, disks[at]);
  const hasLeader = () => all.some((one) => cluster.replica(one).leadership?.stage === "active");
  runWithContract(cluster, makeView(makeRoster([a, b, c]), 1, a), 200_000, () => paying, hasLeader);
  expect(findEffects(cluster.effects(a2), "halt")).toEqual([]);
  expect(hasLeader()).toBe(true);
});
