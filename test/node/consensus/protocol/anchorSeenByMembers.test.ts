/**
 * protocol.md, 10.8: each member compares a cold start with the anchor that it sees itself. Here all three disks are
 * old, and the leader's endpoint hides the anchor.
 */
import { expect, test } from "vitest";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, b2, c, c2 } from "../boots.ts";
import { findEffects, hashGenesis, makeRoster, makeView, withColdStart } from "../support.ts";
import { createServingCluster } from "./cluster.ts";

test("10.8 members refuse a cold start from logs that end before the anchor that they read from the contract", () => {
  const roster = makeRoster([a, b, c]);
  const cluster = createServingCluster([a, b, c]);
  const old = [a, b, c].map((one) => cluster.crash(one));
  const anchor = { beginning: hashGenesis(roster), index: 1_000, logRoot: hash("a1".repeat(32)) };
  const cold = { ...withColdStart(makeView(roster, 1, a), [a2, b2, c2], 2), anchor };
  [a2, b2, c2].forEach((one, at) => void cluster.start(one, old[at]));
  cluster.show(cold, b2, c2);
  cluster.show({ ...cold, anchor: null }, a2);
  cluster.pass(2_000);
  expect(cluster.replica(b2).view?.anchor).toEqual(anchor);
  expect(cluster.replica(a2).leadership?.stage).not.toBe("active");
  // Each member reports it once, not with every heartbeat.
  const notes = [b2, c2].flatMap((one) => findEffects(cluster.effects(one), "note"));
  expect(notes).toMatchObject([b2, c2].map(() => ({ event: "rollback-detected" })));
});
