/**
 * protocol.md, 2.7 and 10.9: a lie told to one node affects only that node. Its host shows that node alone a genesis or
 * a cold start that never happened, and then stops lying. The log that resulted must not win.
 */
import { expect, test } from "vitest";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, mandate } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, a3, b, b2, c, c2, c3, d, d2 } from "../boots.ts";
import {
  emptyDisk,
  findEffects,
  makeRoster,
  makeView,
  propose,
  withColdStart,
} from "../support.ts";
import { type Cluster, createCluster, createServingCluster } from "./cluster.ts";
import { runUntilServing, runWithContract } from "./fakeContract.ts";

/** Starts a boot that is cut off, and shows it a cold start of itself alone. It then writes a long log. */
function leadAlone(cluster: Cluster, one: Boot): void {
  cluster.cut(one);
  cluster.start(one, emptyDisk);
  cluster.show({ ...makeView(makeRoster([one]), 1, one), coldMandate: mandate(1) }, one);
  cluster.pass(200);
  expect(cluster.replica(one).leadership?.stage).toBe("active");
  cluster.take(one, propose(1, 2, 3, 4, 5, 6, 7, 8, 9));
}

test.each([
  { holding: "a log without a snapshot", snapshots: false },
  { holding: "a snapshot", snapshots: true },
])(
  "10.5 members that have $holding keep it during a cold start in which one member has a forged log",
  (of) => {
    const realView = makeView(makeRoster([a, b, c]), 1, a);
    const cluster = createServingCluster([a, b, c]);
    cluster.take(a, propose(42));
    cluster.pass(500);
    const { last } = cluster.replica(a).log;
    for (const one of [a, b, c]) {
      expect(cluster.replica(one).commitIndex).toBe(last.index);
      const captured = { index: last.index, state: Uint8Array.of(42) };
      if (of.snapshots) cluster.take(one, { kind: "state-captured", ...captured });
    }

    // C restarts, cut off from the others, and its host tells it: "term 1 is a cold start of you alone".
    cluster.crash(c);
    leadAlone(cluster, c2);
    const madeUp = cluster.crash(c2);

    // The host stops lying. Then the power fails. No other disk is touched.
    const disks = [cluster.crash(a), cluster.crash(b)];
    cluster.show(realView);
    cluster.start(a2, disks[0]);
    cluster.start(b2, disks[1]);
    cluster.start(c3, madeUp);
    const all = [a2, b2, c3];
    const halted = new Set<string>();
    const isOver = () => {
      for (const one of all) {
        for (const { reason } of findEffects(cluster.effects(one), "halt")) halted.add(reason);
      }
      return (
        halted.size > 0 || all.some((one) => cluster.replica(one).leadership?.stage === "active")
      );
    };
    runWithContract(cluster, realView, 60_000, () => all, isOver);

    // Without a snapshot their log is replaced. With one they halt, and stay down.
    expect([...halted]).toEqual([]);
    const { log } = cluster.replica(a2);
    const held = [log.before, ...log.sharedEntries].map(({ hash }) => hash);
    expect(held).toContain(last.hash);
  },
);

test("10.5 a pending node cannot bring a forged log into a cold start", () => {
  const realView = {
    ...makeView(makeRoster([a, b, c]), 1, a),
    pending: [{ slot: 3, id: d.member, bootKey: d.bootKey }],
    confirmed: false,
  };
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(42));
  cluster.pass(500);
  const { last } = cluster.replica(a).log;

  leadAlone(cluster, d);
  const madeUp = cluster.crash(d);

  // No member's host does anything wrong. The power fails, and all disks are intact.
  const disks = [a, b, c].map((one) => cluster.crash(one));
  cluster.show(realView);
  const all = [a2, b2, c2];
  cluster.start(d2, madeUp);
  for (const [at, one] of all.entries()) cluster.start(one, disks[at]);
  const leader = runUntilServing(cluster, realView, all);

  const held = cluster.replica(leader ?? a2).log.sharedEntries.map(({ hash }) => hash);
  expect(held).toContain(last.hash);
});

test("4.12 the promise of a member that has the log of another cluster does not count", () => {
  const cluster = createCluster([a, b, c]);
  const roster = makeRoster([a, b, c]);
  // A and C commit a write. B has not received anything yet.
  cluster.cut(b);
  cluster.show(makeView(roster, 1, a));
  cluster.deliver();
  cluster.take(a, propose(42));
  cluster.pass(500);
  const { last } = cluster.replica(a).log;
  expect(cluster.replica(a).commitIndex).toBe(last.index);

  // C restarts, cut off from the others, and its host tells it: "term 1 is a cold start of you alone".
  cluster.crash(c);
  leadAlone(cluster, c2);

  // The host stops lying. A crashes, and the contract names B.
  cluster.crash(a);
  cluster.mend(b, c2);
  cluster.show(makeView(roster, 2, b));
  cluster.pass(3_000);
  const { leadership, log } = cluster.replica(b);
  const held = log.sharedEntries.map(({ hash }) => hash);
  if (leadership?.stage === "active") expect(held).toContain(last.hash);
});

/** The cluster began with A alone, whose host kept a disk from that time. Now it has three members and a write. */
function grownFromOne() {
  const cluster = createCluster([a, b, c]);
  const genesis = makeView(makeRoster([a]), 1, a);
  cluster.show(genesis);
  cluster.pass(200);
  expect(cluster.replica(a).leadership?.stage).toBe("active");
  // A's host copies the disk.
  const copied = cluster.crash(a);
  cluster.start(a, copied);
  cluster.take(a, { kind: "registered" });

  const realView = makeView(makeRoster([a, b, c]), 2, a, genesis.roster);
  cluster.show(realView);
  cluster.pass(500);
  cluster.take(a, propose(42));
  cluster.pass(500);
  const { last } = cluster.replica(a).log;
  for (const one of [a, b, c]) expect(cluster.replica(one).commitIndex).toBe(last.index);
  return { cluster, genesis, truth: realView, copied, last };
}

/** The power fails. A's host keeps the disk of the copy, `a2`. Those of B and C are intact. @returns the next leader */
function restartOnCopy(cluster: Cluster, realView: ContractView) {
  const madeUp = cluster.crash(a2);
  const disks = [b, c].map((one) => cluster.crash(one));
  cluster.crash(a);
  cluster.show(realView);
  cluster.start(a3, madeUp);
  cluster.start(b2, disks[0]);
  cluster.start(c2, disks[1]);
  return runUntilServing(cluster, realView, [a3, b2, c2]);
}

test("10.5 a cold start does not adopt the log on a disk from when the cluster was smaller", () => {
  const { cluster, genesis, truth: realView, copied, last } = grownFromOne();

  // A second copy of A, cut off from the others, is told: "term 2 is a cold start of you alone".
  cluster.cut(a2);
  cluster.show(withColdStart(genesis, [a2], 2), a2);
  cluster.start(a2, copied);
  cluster.pass(200);
  expect(cluster.replica(a2).leadership?.stage).toBe("active");
  for (let writes = 0; writes < 9; writes += 1) cluster.take(a2, propose(writes));

  const leader = restartOnCopy(cluster, realView);
  const held = cluster.replica(leader ?? b2).log.sharedEntries.map(({ hash }) => hash);
  expect(held).toContain(last.hash);
});

// A view that shows a cold start must prove it by its newest beginning. Here that is the true genesis; in the last test
// the made-up contract has a beginning of its own.
test("10.9 a forged cold start cannot continue a log of the real genesis", () => {
  const { cluster, genesis, truth: realView, copied, last } = grownFromOne();

  // A second copy of A, cut off from the others, is told: "mandate 2 is a cold start of you alone".
  cluster.cut(a2);
  const forgedView = {
    ...makeView(makeRoster([a2]), 2, a2, genesis.roster),
    coldMandate: mandate(2),
  };
  expect(forgedView.beginnings).toEqual(realView.beginnings);
  cluster.show(forgedView, a2);
  cluster.start(a2, copied);
  cluster.pass(200);
  expect.soft(cluster.replica(a2).leadership?.stage).not.toBe("active");
  // Further mandates follow. Each would take it one term further.
  for (let number = 3; number < 8; number += 1) {
    cluster.show({ ...forgedView, mandate: mandate(number) }, a2);
    cluster.pass(200);
    cluster.take(a2, propose(number));
  }

  const leader = restartOnCopy(cluster, realView);
  expect(leader).toBeDefined();
  const held = cluster.replica(leader ?? b2).log.sharedEntries.map(({ hash }) => hash);
  expect(held).toContain(last.hash);
});
