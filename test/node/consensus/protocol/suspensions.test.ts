/** protocol.md, section 15: a silent member stops counting, and a cold start does not wait for it. */
import { expect, test } from "vitest";
import { listObstacles } from "../../../../node/src/consensus/leadership/obstacles.ts";
import { confirmedReadIndex } from "../../../../node/src/consensus/replication/reads.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, noBoot, term } from "../../../../node/src/consensus/state/ids.ts";
import { hasSuspension, listSuspended } from "../../../../node/src/consensus/state/membership.ts";
import { asLeader, type Setup } from "../../../../node/src/consensus/state/replica.ts";
import { listOtherMembers } from "../../../../node/src/runtime/state/memberFiles.ts";
import { a, a2, b, b2, c, c2, d, e } from "../boots.ts";
import {
  findEffects,
  findMessages,
  makeBoot,
  makeRoster,
  makeView,
  propose,
  receive,
  withColdStart,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";
import { runUntilServing, runWithContract } from "./fakeContract.ts";

const afterMs = 8_000;
const view = makeView(makeRoster([a, b, c]), 1, a);
const omittedC = { member: c.member, bootKey: noBoot };
const suspendedAt = (cluster: Cluster, one: Boot) => listSuspended(cluster.replica(one).membership);

function createSuspendingCluster(boots = [a, b, c], changes: Partial<Setup> = {}): Cluster {
  return createServingCluster(boots, { suspendAfterMs: afterMs, ...changes });
}

/** C is cut off and suspended, and A and B have committed a write since. */
function suspendC() {
  const cluster = createSuspendingCluster();
  cluster.cut(c);
  cluster.pass(afterMs + 1_000);
  cluster.take(a, propose(42));
  cluster.pass(200);
  return { cluster, written: cluster.replica(a).log.last.hash };
}

function runUntilNormal(
  cluster: Cluster,
  from: ContractView,
  boots: readonly Boot[],
  forMs = 20_000,
) {
  const areNormal = () => boots.every((one) => cluster.replica(one).status === "normal");
  const last = runWithContract(cluster, from, forMs, () => boots, areNormal);
  return { view: last, isResumed: areNormal() };
}

/** A cold start that continues the log of the genesis, whatever cold starts came between. */
function addColdStart(before: ContractView, boots: readonly Boot[]): ContractView {
  const cold = withColdStart(view, boots, before.mandate + 1);
  return { ...cold, beginnings: [...before.beginnings, ...cold.beginnings.slice(1)] };
}

test("15.1 a member is suspended once it has been silent for the whole time", () => {
  const cluster = createSuspendingCluster();
  cluster.crash(c);
  cluster.pass(afterMs - 500);
  expect(hasSuspension(cluster.replica(a).membership, c.member)).toBe(false);
  cluster.pass(1_500);
  expect([a, b].map((one) => suspendedAt(cluster, one))).toEqual([[c.member], [c.member]]);
});

test("15.1 nobody is suspended with COLD_START=majority", () => {
  const cluster = createSuspendingCluster([a, b, c], { coldStart: "majority" });
  cluster.crash(c);
  cluster.pass(afterMs * 2);
  expect(hasSuspension(cluster.replica(a).membership, c.member)).toBe(false);
});

test("15.1 a member that a follower still hears is not suspended", () => {
  const cluster = createSuspendingCluster();
  cluster.cut(c);
  for (let passedMs = 0; passedMs < afterMs * 2; passedMs += 500) {
    cluster.pass(500);
    const report = findMessages(cluster.effects(c), "report").at(-1);
    if (report !== undefined) cluster.take(b, receive(c, report));
  }
  expect(hasSuspension(cluster.replica(a).membership, c.member)).toBe(false);
});

test("15.1 a member is not suspended for a silence in which the leader was cut off itself", () => {
  const cluster = createSuspendingCluster();
  cluster.cut(b, c);
  cluster.pass(afterMs * 2);
  cluster.mend(b);
  cluster.pass(1_000);
  expect(hasSuspension(cluster.replica(a).membership, c.member)).toBe(false);
});

test("15.2 the proof follows only once the suspension is committed", () => {
  const cluster = createSuspendingCluster();
  cluster.crash(c);
  cluster.pass(afterMs - 500);
  cluster.holdDisk(b);
  cluster.pass(1_500);
  expect(hasSuspension(cluster.replica(a).membership, c.member)).toBe(true);
  expect(suspendedAt(cluster, a)).toEqual([]);
  cluster.releaseDisk(b);
  cluster.pass(500);
  expect(suspendedAt(cluster, a)).toEqual([c.member]);
});

test("15.2 a member that a permit left out is suspended at once, so the next restart needs no permit", () => {
  const cluster = createSuspendingCluster();
  cluster.crash(c);
  cluster.start(b2, cluster.crash(b));
  for (const one of [a, b2]) cluster.take(one, { kind: "permit-read", absent: [c.member] });
  const permitted = runUntilNormal(cluster, view, [a, b2]).view;
  cluster.pass(500);
  cluster.take(b2, { kind: "permit-read", absent: [] });
  cluster.start(a2, cluster.crash(a));
  expect(runUntilNormal(cluster, permitted, [a2, b2]).isResumed).toBe(true);
});

test.each([
  { title: "a follower", boots: [a, b2] },
  { title: "the leader", boots: [a2, b] },
  { title: "both others", boots: [a2, b2] },
])(
  "15.3 a cold start does not wait for a suspended member after a restart of $title",
  ({ boots }) => {
    const { cluster, written } = suspendC();
    if (boots.includes(a2)) cluster.start(a2, cluster.crash(a));
    if (boots.includes(b2)) cluster.start(b2, cluster.crash(b));
    // This is less than the wait for a member that a permit names.
    const resumed = runUntilNormal(cluster, view, boots, 4_000);
    expect(resumed).toMatchObject({
      isResumed: true,
      view: { roster: makeRoster([...boots, omittedC]) },
    });
    for (const one of boots) {
      expect(cluster.replica(one).log.sharedEntries.map(({ hash }) => hash)).toContain(written);
      expect(suspendedAt(cluster, one)).toEqual([c.member]);
    }
  },
);

test("15.3 a suspended member that responds, but cannot read the chain, does not hold up a cold start", () => {
  const { cluster } = suspendC();
  cluster.start(a2, cluster.crash(a));
  cluster.start(b2, cluster.crash(b));
  cluster.mend(c);
  const withoutC = { ...cluster, show: (shown: ContractView) => cluster.show(shown, a2, b2) };
  expect(runUntilNormal(withoutC, view, [a2, b2]).isResumed).toBe(true);
});

test("15.3 a leader with an empty disk learns of the suspension from the others", () => {
  const { cluster, written } = suspendC();
  cluster.crash(a);
  cluster.start(a2);
  expect(runUntilNormal(cluster, view, [a2, b]).isResumed).toBe(true);
  expect(cluster.replica(a2).log.sharedEntries.map(({ hash }) => hash)).toContain(written);
});

test.each([
  { damaged: [b], isResumed: true },
  { damaged: [a, b], isResumed: false },
])(
  "15.3 a suspended member does not count as a damaged disk, beside $damaged.length of them",
  ({ damaged, isResumed }) => {
    const { cluster } = suspendC();
    const damage = { id: "0123456789abcdef", isAccepted: false };
    for (const [old, next] of [
      [a, a2],
      [b, b2],
    ] as const)
      cluster.start(next, { ...cluster.crash(old), ...(damaged.includes(old) ? { damage } : {}) });
    expect(runUntilNormal(cluster, view, [a2, b2]).isResumed).toBe(isResumed);
  },
);

test("15.3 the damaged disk of a suspended member that responds does not block a cold start", () => {
  const { cluster } = suspendC();
  const damage = { id: "0123456789abcdef", isAccepted: false };
  cluster.start(a2, cluster.crash(a));
  cluster.start(b2, { ...cluster.crash(b), damage });
  cluster.start(c2, { ...cluster.crash(c), damage });
  expect(runUntilNormal(cluster, view, [a2, b2, c2]).isResumed).toBe(true);
});

test("15.3 a cold start waits for a second silent member, and reports only that one", () => {
  const five = [a, b, c, d, e];
  const cluster = createSuspendingCluster(five);
  cluster.crash(e);
  cluster.pass(afterMs + 1_000);
  cluster.crash(d);
  cluster.start(b2, cluster.crash(b));
  cluster.start(c2, cluster.crash(c));
  const waiting = runUntilNormal(cluster, makeView(makeRoster(five), 1, a), [a, b2, c2]);
  expect(waiting.isResumed).toBe(false);
  expect(listObstacles(cluster.replica(a), waiting.view)).toContainEqual({
    kind: "restarts",
    missing: [d.member],
    canRejoin: false,
  });
});

test.each([
  { title: "are on the disk", keepsRecord: true },
  { title: "were forgotten", keepsRecord: false },
])(
  "15.3 a suspension outlasts interrupted cold starts only if a quorum knows them: they $title",
  ({ keepsRecord }) => {
    const { cluster } = suspendC();
    let [shown, running] = [view, b];
    for (const next of [2, 3, 4, 5].map((ordinal) => makeBoot(1, ordinal))) {
      const disk = cluster.crash(running);
      if (running !== b) shown = addColdStart(shown, [a, running, omittedC]);
      cluster.show(shown);
      cluster.start(next, keepsRecord ? disk : { ...disk, omissions: [] });
      running = next;
    }
    const outcome = runUntilNormal(cluster, shown, [a, running]);
    expect(outcome).toMatchObject({ isResumed: keepsRecord, view: { mandate: shown.mandate + 1 } });
    cluster.mend(c);
    expect(runUntilNormal(cluster, outcome.view, [a, running, c]).isResumed).toBe(true);
  },
);

test("15.3 a cold start that named the suspended member ends the suspension, even if no log shows it", () => {
  const { cluster } = suspendC();
  const disks = [a, b].map(cluster.crash);
  const named = addColdStart(view, [makeBoot(0, 9), makeBoot(1, 9), c2]);
  cluster.show(named);
  for (const [at, one] of [a2, b2].entries()) cluster.start(one, disks[at]);
  expect(runUntilServing(cluster, named, [a2, b2], 20_000)).toBeUndefined();
  expect(listObstacles(cluster.replica(a2), named)).toContainEqual(
    expect.objectContaining({ kind: "restarts", missing: [c.member] }),
  );
});

test.each([
  { title: "", hasColdStart: false },
  { title: ", also after a cold start without it", hasColdStart: true },
])("15.4 a suspended boot rejoins without a restart$title", ({ hasColdStart }) => {
  const { cluster } = suspendC();
  if (hasColdStart) {
    cluster.start(b2, cluster.crash(b));
    runUntilNormal(cluster, view, [a, b2]);
  }
  cluster.mend(c);
  cluster.pass(1_000);
  expect(findEffects(cluster.effects(c), "halt")).toEqual([]);
  expect(suspendedAt(cluster, a)).toEqual([]);
  cluster.cut(b, b2);
  cluster.take(a, propose(7));
  cluster.pass(200);
  expect(cluster.replica(a).commitIndex).toBe(cluster.replica(a).log.last.index);
});

test("15.4 the boot rejoins only once it holds its suspension, and counts only once the others have committed that", () => {
  const { cluster } = suspendC();
  cluster.take(a, receive(c, { kind: "rejoin-request", term: term(1) }));
  expect(suspendedAt(cluster, a)).toEqual([c.member]);

  cluster.cut(b);
  cluster.mend(c);
  cluster.pass(600);
  const { membership, commitIndex } = cluster.replica(a);
  expect(membership.valid.get(c.member)).toBe(c.bootKey);
  expect(cluster.replica(c).status).toBe("recovering");
  // These are late messages from before the suspension.
  cluster.take(
    a,
    receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
  );
  cluster.take(a, propose(7));
  expect(cluster.replica(a).commitIndex).toBe(commitIndex);
  expect(asLeader(cluster.replica(a))?.progress.get(c.bootKey)?.status).toBe("recovering");
  expect(confirmedReadIndex(cluster.replica(a), c, term(1))).toBeNull();
});

test("15.4 two members pay for no elections while one of them is suspended without knowing it", () => {
  const { cluster } = suspendC();
  cluster.crash(a);
  const underB = makeView(view.roster, 2, b);
  cluster.show(underB);
  cluster.pass(100);
  cluster.mend(c);
  expect(runWithContract(cluster, underB, 30_000, () => [b, c]).mandate).toBe(2);
});

test("15.4 the leader of a finished cold start keeps its mandate while it waits, and can name the same boots again", () => {
  const cluster = createSuspendingCluster();
  const permit = (...absent: Boot[]) => {
    for (const one of [a, b2])
      cluster.take(one, { kind: "permit-read", absent: absent.map(({ member }) => member) });
  };
  const diskOfC = cluster.crash(c);
  cluster.start(b2, cluster.crash(b));
  permit(c);
  const first = runUntilNormal(cluster, view, [a, b2]).view;
  permit();
  cluster.start(c2, diskOfC);
  cluster.pass(1_000);
  cluster.cut(b2);
  cluster.pass(afterMs + 1_000);
  cluster.crash(c2);
  cluster.pass(2_000);
  cluster.mend(b2);
  expect(runWithContract(cluster, first, 10_000, () => [a, b2])).toBe(first);
  permit(c);
  expect(runUntilNormal(cluster, first, [a, b2])).toMatchObject({
    isResumed: true,
    view: { roster: first.roster },
  });
});

test("a member that is suspended for a stalled disk is still asked for its free space", () => {
  const cluster = createSuspendingCluster();
  cluster.holdDisk(c);
  cluster.take(a, propose(42));
  cluster.pass(afterMs * 2);
  expect(suspendedAt(cluster, a)).toEqual([c.member]);
  expect(listOtherMembers(cluster.replica(a))).toEqual([b, c]);
});

test("12.1 a mark follows a cold start at once, so that clients can verify the restarted members", () => {
  const { cluster } = suspendC();
  cluster.start(b2, cluster.crash(b));
  runUntilNormal(cluster, view, [a, b2]);
  cluster.pass(400);
  const kinds = cluster.replica(a).log.sharedEntries.map(({ body }) => body.kind);
  expect(kinds.slice(-2)).toEqual(["term-start", "mark"]);
});
