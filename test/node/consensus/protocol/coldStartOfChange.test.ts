/** protocol.md, 10.2: a change of members that no quorum of the former members can settle any more. */
import { expect, test } from "vitest";
import { a, a2, b, b2, c, d } from "../boots.ts";
import { findEffects, makeRoster, makeView, propose } from "../support.ts";
import { createServingCluster } from "./cluster.ts";

test("10.2 a restarted member with a longer log does not block a cold start when the promises show that one is needed", () => {
  const cluster = createServingCluster([a, b, c, d]);
  cluster.cut(b, c, d);
  cluster.take(a, propose(1));
  const [diskOfA, diskOfB] = [cluster.crash(a), cluster.crash(b)];
  cluster.deliver();
  cluster.mend(c, d);
  cluster.start(a2, diskOfA);
  cluster.start(b2, diskOfB);
  expect(cluster.replica(a2).log.last.index).toBeGreaterThan(cluster.replica(c).log.last.index);

  // The contract removed B before that. A quorum of the four is still needed, but only two are normal.
  const removed = makeView(makeRoster([a, c, d]), 2, c, makeRoster([a, b, c, d]));
  cluster.pass(500);
  cluster.show(removed);
  cluster.pass(5_000);
  const [request] = findEffects(cluster.effects(c), "cold-start");
  expect(request?.bootKeys).toEqual([a2, c, d].map(({ bootKey }) => bootKey));
});
