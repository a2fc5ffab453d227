/** Cold starts on disks that have lost data. */
import { expect, test } from "vitest";
import { findBlockingDisks } from "../../../../node/src/consensus/leadership/damagedDisks.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import type { PersistedState, Setup } from "../../../../node/src/consensus/state/replica.ts";
import { a, a2, a3, b, b2, c, c2 } from "../boots.ts";
import { emptyDisk, makeRoster, makeView, propose, withColdStart } from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";
import { runUntilServing, runWithContract } from "./fakeContract.ts";

const view = makeView(makeRoster([a, b, c]), 1, a);
const [idOfA, idOfB] = ["a".repeat(16), "b".repeat(16)];

function damaged(disk: PersistedState, id: string, isAccepted = false): PersistedState {
  return { ...disk, entries: disk.entries.slice(0, 1), damage: { id, isAccepted } };
}

/** A and B commit a write without C. Then the power fails. */
function afterOutage(changes: Partial<Setup> = {}) {
  const cluster = createServingCluster([a, b, c], changes);
  cluster.cut(c);
  cluster.take(a, propose(42));
  cluster.pass(200);
  const written = cluster.replica(a).log.last.hash;
  const [ofA = emptyDisk, ofB = emptyDisk, ofC = emptyDisk] = [a, b, c].map((one) =>
    cluster.crash(one),
  );
  return { cluster, written, ofA, ofB, ofC };
}

const getLogHashes = (cluster: Cluster, one: Boot) =>
  cluster.replica(one).log.sharedEntries.map(({ hash }) => hash);
const getBlockingIds = (cluster: Cluster, one: Boot) =>
  findBlockingDisks(cluster.replica(one)).map(({ damageId }) => damageId);

test("10.11 no cold start is requested while a quorum has damaged disks, and every member reports why", () => {
  const { cluster, ofA, ofB, ofC } = afterOutage();
  cluster.start(a2, damaged(ofA, idOfA));
  cluster.start(b2, damaged(ofB, idOfB));
  cluster.start(c2, ofC);

  expect(runWithContract(cluster, view, 30_000, () => [a2, b2, c2]).coldMandate).toBe(0);
  for (const one of [a2, b2, c2]) expect(getBlockingIds(cluster, one)).toEqual([idOfA, idOfB]);
});

test("10.11 a cold start that was already requested adopts no log while a quorum has damaged disks", () => {
  const { cluster, ofA, ofB, ofC } = afterOutage();
  cluster.show(withColdStart(view, [a2, b2, c2], 2));
  cluster.start(a2, damaged(ofA, idOfA));
  cluster.start(b2, damaged(ofB, idOfB));
  cluster.start(c2, ofC);
  cluster.pass(2_000);

  expect(cluster.replica(a2).leadership).toMatchObject({
    stage: "gathering",
    promises: { size: 2 },
  });
});

test("10.11 one damaged disk of three delays nothing and loses nothing", () => {
  const { cluster, written, ofA, ofB, ofC } = afterOutage();
  cluster.start(a2, damaged(ofA, idOfA));
  cluster.start(b2, ofB);
  cluster.start(c2, ofC);

  expect(runUntilServing(cluster, view, [a2, b2, c2], 10_000)).toBeDefined();
  cluster.pass(200);
  expect(getLogHashes(cluster, a2)).toContain(written);
  expect(cluster.crash(a2).damage).toBeUndefined();
});

test("10.11 with COLD_START=majority, one damaged disk and one silent member, the cold start waits for the silent member", () => {
  const { cluster, written, ofA, ofB, ofC } = afterOutage({ coldStart: "majority" });
  cluster.start(a2, damaged(ofA, idOfA));
  cluster.start(c2, ofC);
  const later = runWithContract(cluster, view, 30_000, () => [a2, c2]);
  expect(later.coldMandate).toBe(0);
  expect(getBlockingIds(cluster, c2)).toEqual([idOfA]);

  cluster.start(b2, ofB);
  expect(runUntilServing(cluster, later, [a2, b2, c2])).toBeDefined();
  cluster.pass(200);
  expect(getLogHashes(cluster, c2)).toContain(written);
});

test("10.3 with COLD_START=majority and accepted data loss, the intact disk is used although its member connects last", () => {
  const cluster = createServingCluster([a, b, c], { coldStart: "majority" });
  cluster.take(a, propose(42));
  cluster.pass(200);
  const written = cluster.replica(a).log.last.hash;
  const [ofA = emptyDisk, ofB = emptyDisk, ofC] = [a, b, c].map((one) => cluster.crash(one));
  cluster.start(a2, damaged(ofA, idOfA, true));
  cluster.start(b2, damaged(ofB, idOfB, true));
  const later = runWithContract(cluster, view, 3_000, () => [a2, b2]);

  cluster.start(c2, ofC);
  expect(runUntilServing(cluster, later, [a2, b2, c2])).toBeDefined();
  expect(getLogHashes(cluster, a2)).toContain(written);
});

test("10.11 a cluster of one with a damaged disk waits until an operator accepts the data loss", () => {
  const cluster = createServingCluster([a]);
  const alone = makeView(makeRoster([a]), 1, a);
  cluster.start(a2, damaged(cluster.crash(a), idOfA));
  expect(runUntilServing(cluster, alone, [a2], 30_000)).toBeUndefined();

  cluster.start(a3, damaged(cluster.crash(a2), idOfA, true));
  expect(runUntilServing(cluster, alone, [a3])).toBe(a3);
  expect(cluster.crash(a3).damage).toBeUndefined();
});

test("3.10 a member with a damaged disk rejoins automatically, and its disk stays marked as damaged until then", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(c);
  cluster.start(b2, damaged(cluster.crash(b), idOfB));
  cluster.pass(500);
  // It holds its rejoin, but that is not committed without C.
  expect(cluster.replica(b2).log.last).toEqual(cluster.replica(a).log.last);
  expect(cluster.replica(b2).damage).not.toBeNull();

  cluster.mend(c);
  cluster.pass(500);
  expect(cluster.replica(b2).status).toBe("normal");
  expect(cluster.crash(b2).damage).toBeUndefined();
});
