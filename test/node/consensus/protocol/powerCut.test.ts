/**
 * protocol.md, 8.3: only the leader can ask for a cold start, and its transactions may fail. Its wallet may be empty,
 * or its endpoint may accept none.
 */
import { expect, test } from "vitest";
import { a, a2, b, b2, c, c2 } from "../boots.ts";
import { ofKind, rosterOfBoots, viewOf } from "../support.ts";
import { serving } from "./cluster.ts";
import { govern } from "./governed.ts";

test.each([
  { says: "a leader whose transactions are mined", paying: [a2, b2, c2] },
  { says: "a leader whose transactions fail", paying: [b2, c2] },
])("8.3 a cluster comes back from a power cut under $says", ({ paying }) => {
  const cluster = serving([a, b, c]);
  cluster.pass(1_000);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  const all = [a2, b2, c2];
  for (const [at, one] of all.entries()) cluster.start(one, disks[at]);
  const isLed = () => all.some((one) => cluster.replica(one).leadership?.stage === "active");
  govern(cluster, viewOf(rosterOfBoots([a, b, c]), 1, a), 200_000, () => paying, isLed);
  expect(ofKind(cluster.effects(a2), "halt")).toEqual([]);
  expect(isLed()).toBe(true);
});
