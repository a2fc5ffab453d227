/** protocol.md, 10.2: the view of the genesis may arrive before the receipt of the registration that began it. */
import { expect, test } from "vitest";
import { a, a2, b, c } from "../boots.ts";
import { findEffects, makeRoster, makeView } from "../support.ts";
import { createCluster } from "./cluster.ts";

test.each([[[a]], [[a, b, c]]])(
  "10.2 founding members that wait for their receipts need no cold start (%#)",
  (boots) => {
    const cluster = createCluster([]);
    for (const one of boots) cluster.start(one);
    cluster.show(makeView(makeRoster(boots), 1, a));
    cluster.pass(500);
    expect(findEffects(cluster.effects(a), "cold-start")).toEqual([]);

    for (const one of boots) cluster.take(one, { kind: "registered" });
    cluster.pass(500);
    expect(cluster.replica(a).leadership).toMatchObject({ mandate: 1, stage: "active" });
  },
);

test("10.2 a founding member that has restarted before its first entry still gets a cold start", () => {
  const cluster = createCluster([]);
  cluster.start(a2);
  cluster.show(makeView(makeRoster([a]), 1, a));
  cluster.pass(500);
  expect(findEffects(cluster.effects(a2), "cold-start")).toHaveLength(1);
});
