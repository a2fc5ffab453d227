/** protocol.md, 3.9: a promise on the disk binds the next boot, even if that has forgotten everything else. */
import { expect, test } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, b2, b3, c } from "../boots.ts";
import {
  emptyDisk,
  findEffects,
  makeRoster,
  makeView,
  propose,
  receive,
  withColdStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";
import { runWithContract } from "./fakeContract.ts";

const roster = makeRoster([a, b, c]);

test("3.9 a boot whose disk records a later term accepts nothing from an earlier term", () => {
  const cluster = createServingCluster([a, b, c]);
  // B leads, and commits a write with C. A has not heard of it.
  cluster.cut(a);
  cluster.show(makeView(roster, 2, b), b, c);
  cluster.deliver();
  cluster.take(b, propose(42));
  cluster.pass(300);
  const { last } = cluster.replica(b).log;
  expect(cluster.replica(c).commitIndex).toBe(last.index);
  // B promises a later term to C, and hears nothing more of it.
  cluster.cut(c);
  cluster.show(makeView(roster, 3, c), b);
  const request = { term: term(3), mandate: mandate(3), rosterHash: roster.hash };
  cluster.take(b, receive(c, { kind: "prepare", ...request }));
  expect(cluster.replica(b).promised?.term).toBe(3);

  // B restarts. Its endpoint still shows mandate 1, whose leader can reach B.
  const disk = cluster.crash(b);
  cluster.show(makeView(roster, 1, a), a);
  cluster.mend(a);
  cluster.start(b2, disk);
  cluster.take(a, propose(7));
  cluster.pass(2_000);
  const held = cluster.replica(b2).log.sharedEntries.map(({ hash }) => hash);
  expect(held).toContain(last.hash);
});

test("3.9 a write that is acknowledged while a cold start collects promises survives the cold start", () => {
  const before = makeView(roster, 1, a);
  const cluster = createServingCluster([a, b, c]);

  // B crashes and restarts. A's host starts a second copy of A, and lets only that one be reached.
  cluster.cut(a);
  const diskOfB = cluster.crash(b);
  cluster.start(b2, diskOfB);
  cluster.start(a2, emptyDisk);
  cluster.pass(2_500);
  const [request] = findEffects(cluster.effects(a2), "cold-start");
  expect(request?.bootKeys).toEqual([a2, b2, c].map(({ bootKey }) => bootKey));

  // The contract begins the cold start. B promises. C is cut off for a while.
  const cold = withColdStart(before, [a2, b2, c], 2);
  cluster.cut(c);
  cluster.show(cold, a2, b2);
  cluster.deliver();
  expect(cluster.replica(b2).promised).toMatchObject({ leaderBootKey: a2.bootKey });

  // B crashes again, and its endpoint lags. A's first copy can be reached again, and tries to commit a write.
  cluster.show(before, a);
  const diskWithPromise = cluster.crash(b2);
  cluster.cut(a2);
  cluster.mend(a, c);
  cluster.start(b3, diskWithPromise);
  cluster.pass(1_000);
  cluster.cut(c);
  cluster.forget();
  cluster.take(a, propose(42));
  cluster.deliver();
  const acknowledged = findEffects(cluster.effects(a), "commit").flatMap(({ entries }) => entries);
  cluster.crash(a);

  // C learns of the cold start. With its promise, A's second copy has those of all boots that the cold start names.
  cluster.mend(a2, c);
  cluster.show(cold);
  const all = [a2, b3, c];
  const leader = () => all.find((one) => cluster.replica(one).leadership?.stage === "active");
  const isHealthy = () =>
    leader() !== undefined && all.every((one) => cluster.replica(one).status === "normal");
  runWithContract(cluster, cold, 60_000, () => all, isHealthy);
  expect(isHealthy()).toBe(true);
  const held = cluster.replica(leader() ?? a2).log.sharedEntries.map(({ hash }) => hash);
  for (const { hash } of acknowledged) expect(held).toContain(hash);
});
