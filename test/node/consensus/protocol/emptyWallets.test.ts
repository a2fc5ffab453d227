/** protocol.md, 8.19: a cold start under a leader that reports that it cannot pay. */
import { expect, test } from "vitest";
import { findEmptyWallets } from "../../../../node/src/consensus/leadership/emptyWallets.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, b2, c, c2, c3, d, e } from "../boots.ts";
import { findEffects, findResignations, makeRoster, makeView, withColdStart } from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";
import { runWithContract } from "./fakeContract.ts";

const view = makeView(makeRoster([a, b, c]), 1, a);
const restarted = [a2, b2, c2];

function setWallets(cluster: Cluster, cannotPay: boolean, ...boots: readonly Boot[]): void {
  for (const one of boots) cluster.take(one, { kind: "balance-checked", cannotPay });
}

/** A led. All three members have restarted, and these cannot pay. */
function afterPowerCut(...emptyWallets: readonly Boot[]): Cluster {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map(cluster.crash);
  for (const [at, one] of restarted.entries()) cluster.start(one, disks[at]);
  setWallets(cluster, true, ...emptyWallets);
  return cluster;
}

/** The successors that these boots vote for while the time passes. */
function successorsWithin(cluster: Cluster, ms: number, boots: readonly Boot[] = restarted) {
  cluster.forget();
  cluster.pass(ms);
  const votes = boots.flatMap((one) => findEffects(cluster.effects(one), "sign-vote"));
  return [...new Set(votes.map(({ successor }) => successor))];
}

test("8.19 a leader that cannot pay for a cold start is suspected at once", () => {
  const cluster = afterPowerCut(a2);
  expect(successorsWithin(cluster, 500)).toEqual([b.member]);
  expect(cluster.replica(c2).suspicion.cause).toBe("cannot-pay");
});

test("8.5 the successor of a leader that cannot pay is a member that can, and it completes the cold start", () => {
  const cluster = afterPowerCut(a2, b2);
  const isServing = () => cluster.replica(c2).leadership?.stage === "active";
  const last = runWithContract(cluster, view, 20_000, () => [b2, c2], isServing);
  expect([isServing(), last.mandate]).toEqual([true, 3]);
});

test("8.5 wallets play no part in the choice of a successor for a leader that is dead", () => {
  const cluster = createServingCluster([a, b, c]);
  setWallets(cluster, true, a, b);
  cluster.pass(500);
  cluster.crash(a);
  expect(successorsWithin(cluster, 2_000, [b, c])).toEqual([b.member]);
});

test("8.19 a leader that can pay keeps its long wait, whatever the other wallets hold", () => {
  expect(successorsWithin(afterPowerCut(b2), 10_000)).toEqual([]);
});

test("8.19 nobody votes while no member can pay, until another member is funded", () => {
  const cluster = afterPowerCut(...restarted);
  expect(successorsWithin(cluster, 100_000)).toEqual([]);
  setWallets(cluster, false, c2);
  expect(successorsWithin(cluster, 500)).toEqual([c.member]);
});

test("8.19 a leader that is funded after a long wait gets time for its cold start", () => {
  const cluster = afterPowerCut(...restarted);
  cluster.pass(100_000);
  setWallets(cluster, false, a2);
  expect(successorsWithin(cluster, 5_000)).toEqual([]);
  expect(findEffects(cluster.effects(a2), "cold-start")).not.toEqual([]);
});

test("8.19 a leader that falls silent is suspected even if no member can pay", () => {
  const cluster = afterPowerCut(...restarted);
  cluster.pass(1_000);
  cluster.crash(a2);
  expect(successorsWithin(cluster, 5_000)).toEqual([b.member]);
});

test("8.19 a serving leader is not suspected for an empty wallet", () => {
  const cluster = createServingCluster([a, b, c]);
  setWallets(cluster, true, a);
  cluster.start(c2, cluster.crash(c));
  expect(successorsWithin(cluster, 10_000, [b, c2])).toEqual([]);
});

test("8.19 a leader that has paid for its cold start is suspected only once it needs another", () => {
  const cluster = afterPowerCut(a2);
  // The cold start cannot finish without C's disk.
  cluster.holdDisk(c2);
  cluster.show(withColdStart(view, restarted, 2));
  expect(successorsWithin(cluster, 1_000)).toEqual([]);
  cluster.start(c3, cluster.crash(c2));
  expect(successorsWithin(cluster, 500)).toHaveLength(1);
});

test("8.19 nobody votes early while the other members are too few to elect a leader", () => {
  const cluster = afterPowerCut(a2);
  cluster.crash(c2);
  cluster.cut(c2);
  cluster.pass(3_000);
  expect(successorsWithin(cluster, 10_000, [b2])).toEqual([]);
});

test("8.19 after the long wait, members choose a successor without regard to wallets", () => {
  const cluster = afterPowerCut(a2, b2);
  expect(successorsWithin(cluster, 79_000)).toEqual([c.member]);
  cluster.pass(2_000);
  expect(successorsWithin(cluster, 1_000)).toEqual([b.member]);
});

test("8.19 a leader that waits for a cold start does not hand over to a member that cannot pay", () => {
  const cluster = createServingCluster([a, b, c, d, e]);
  const disks = [a, b, c].map(cluster.crash);
  cluster.crash(e);
  for (const [at, one] of restarted.entries()) cluster.start(one, disks[at]);
  setWallets(cluster, true, d);
  cluster.pass(10_000);
  expect(findResignations(cluster.effects(a2), a2)).toEqual([]);
  setWallets(cluster, false, d);
  cluster.pass(1_000);
  expect(findEffects(cluster.effects(a2), "hand-over")).toMatchObject([{ successor: d.member }]);
});

test("8.19 a recorded cold start is not paid for once a permit omits a member that it names", () => {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map(cluster.crash);
  for (const [at, one] of [a2, b2].entries()) cluster.start(one, disks[at]);
  const cold = withColdStart(view, restarted, 2);
  cluster.show(cold);
  setWallets(cluster, true, a2);
  cluster.pass(500);
  expect(findEmptyWallets(cluster.replica(b2), cold)).toEqual([]);
  cluster.take(b2, { kind: "permit-read", absent: [c.member] });
  expect(findEmptyWallets(cluster.replica(b2), cold)).toEqual([a.member]);
});
