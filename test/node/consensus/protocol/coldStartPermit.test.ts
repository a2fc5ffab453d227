/** protocol.md, 10.13: a cold start without the members that the owner's permit names. */
import { expect, test } from "vitest";
import { listObstacles } from "../../../../node/src/consensus/leadership/obstacles.ts";
import { type Boot, excusedBoot } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, b2, c, c2, d, d2, e } from "../boots.ts";
import {
  makeEntries,
  makeRoster,
  makeView,
  propose,
  termStart,
  withColdStart,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";
import { runUntilServing, runWithContract } from "./fakeContract.ts";

const view = makeView(makeRoster([a, b, c]), 1, a);
const excused = ({ member }: Boot): Boot => ({ member, bootKey: excusedBoot });
const listLogHashes = (cluster: Cluster, one: Boot) =>
  cluster.replica(one).log.sharedEntries.map(({ hash }) => hash);

function permit(cluster: Cluster, shownTo: readonly Boot[], absent: readonly Boot[]): void {
  const input = { kind: "permit-read", absent: absent.map(({ member }) => member) } as const;
  for (const one of shownTo) cluster.take(one, input);
}

/** A write is committed. Then C is lost, and B restarts. */
function createStoppedCluster() {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(42));
  cluster.pass(200);
  const written = cluster.replica(a).log.last.hash;
  const diskOfC = cluster.crash(c);
  cluster.start(b2, cluster.crash(b));
  return { cluster, written, diskOfC };
}

test("10.13 a cluster that waits for a lost member resumes once the owner permits it, and the member can rejoin", () => {
  const { cluster, written, diskOfC } = createStoppedCluster();
  const waiting = runWithContract(cluster, view, 20_000, () => [a, b2]);
  expect(waiting.coldMandate).toBe(0);

  permit(cluster, [a, b2], [c]);
  const isNormal = (one: Boot) => () => cluster.replica(one).status === "normal";
  const resumed = runWithContract(cluster, waiting, 20_000, () => [a, b2], isNormal(b2));
  expect(resumed.roster).toEqual(makeRoster([a, b2, excused(c)]));
  expect(cluster.replica(b2).status).toBe("normal");
  expect(listLogHashes(cluster, b2)).toContain(written);

  cluster.start(c2, diskOfC);
  cluster.pass(500);
  expect(cluster.replica(c2).status).toBe("normal");
});

test("10.13 a member that responds is not left out, although the permit names it", () => {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map(cluster.crash);
  for (const [at, one] of [a2, b2, c2].entries()) cluster.start(one, disks[at]);
  permit(cluster, [a2, b2, c2], [c]);
  const resumed = runWithContract(cluster, view, 10_000, () => [a2, b2, c2]);
  expect(resumed.roster).toEqual(makeRoster([a2, b2, c2]));
});

test("10.13 a cold start still waits for a silent member that the permit does not name", () => {
  const five = [a, b, c, d, e];
  const cluster = createServingCluster(five);
  const disks = five.map(cluster.crash);
  const restarted = [a2, b2, c2];
  for (const [at, one] of restarted.entries()) cluster.start(one, disks[at]);
  permit(cluster, restarted, [e]);
  const waiting = runWithContract(
    cluster,
    makeView(makeRoster(five), 1, a),
    20_000,
    () => restarted,
  );
  expect(waiting.coldMandate).toBe(0);

  cluster.start(d2, disks[3]);
  expect(runUntilServing(cluster, waiting, [...restarted, d2])).toBeDefined();
});

test.each([
  { lie: "a permit", shown: [a2, b2, c2] },
  { lie: "a cold start with a permit", shown: [a2, b2, excused(c)] },
])("10.13 a leader whose endpoint makes up $lie adopts no log without the member", ({ shown }) => {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map(cluster.crash);
  cluster.show(withColdStart(view, [a2, b2, c2], 2));
  for (const [at, one] of [a2, b2].entries()) cluster.start(one, disks[at]);
  cluster.show(withColdStart(view, shown, 2), a2);
  permit(cluster, [a2], [c]);
  cluster.pass(30_000);
  expect(cluster.replica(a2).leadership?.stage).toBe("gathering");
});

test("10.13 a permit does not override a damaged disk", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.crash(c);
  cluster.start(b2, { ...cluster.crash(b), damage: { id: "b".repeat(16), isAccepted: false } });
  permit(cluster, [a, b2], [c]);
  expect(runWithContract(cluster, view, 20_000, () => [a, b2]).coldMandate).toBe(0);
});

/** C is lost, and B restarts before the log shows that C's removal is committed. */
function createClusterInRemoval() {
  const { cluster, written } = createStoppedCluster();
  const removed = makeView(makeRoster([a, b]), 2, a, view.roster);
  cluster.show(removed);
  return { cluster, written, removed };
}

test("10.13 the permit can name a member whose removal is not committed", () => {
  const { cluster, written, removed } = createClusterInRemoval();
  const waiting = runWithContract(cluster, removed, 20_000, () => [a, b2]);
  expect(listObstacles(cluster.replica(a), waiting)).toContainEqual({
    kind: "restarts",
    missing: [c.member],
    canRejoin: false,
  });
  permit(cluster, [a, b2], [c]);
  expect(runUntilServing(cluster, waiting, [a, b2])).toBeDefined();
  expect(listLogHashes(cluster, b2)).toContain(written);
});

test("10.13 a leader whose endpoint makes up a permit for a former member adopts no log without it", () => {
  const { cluster, removed } = createClusterInRemoval();
  permit(cluster, [a], [c]);
  expect(runUntilServing(cluster, removed, [a, b2], 30_000)).toBeUndefined();
});

test("10.13 a member that sends reports, but cannot be reached, is left out", () => {
  const { cluster, diskOfC } = createStoppedCluster();
  cluster.start(c2, diskOfC);
  for (const one of [a, b2]) cluster.take(one, { kind: "disconnected", boot: c2 });
  permit(cluster, [a, b2], [c]);
  expect(runUntilServing(cluster, view, [a, b2])).toBeDefined();
});

test("10.13 a permit omits a removed member that responds with a made-up log", () => {
  const { cluster } = createStoppedCluster();
  const entries = makeEntries([[1, termStart([c])]]);
  cluster.start(c2, { promised: null, snapshot: null, entries });
  const removed = makeView(makeRoster([a, b]), 2, a, view.roster);
  cluster.show(removed);
  permit(cluster, [a, b2], [c]);
  expect(runUntilServing(cluster, removed, [a, b2])).toBeDefined();
});

test("10.13 a leader with a made-up log is voted out, and leaves the permit to its successor", () => {
  const cluster = createServingCluster([a, b, c]);
  const [, ...disks] = [a, b, c].map(cluster.crash);
  cluster.start(a2, {
    promised: null,
    snapshot: null,
    entries: makeEntries([[1, termStart([a])]]),
  });
  for (const [at, one] of [b2, c2].entries()) cluster.start(one, disks[at]);
  permit(cluster, [a2, b2, c2], [a]);
  const isServing = () => cluster.replica(b2).leadership?.stage === "active";
  const resumed = runWithContract(cluster, view, 20_000, () => [a2, b2, c2], isServing);
  expect([isServing(), resumed.beginnings.length]).toEqual([true, 2]);
});
