/** protocol.md, 3.8, 10.4 to 10.6 and 10.10: the mandate of a cold start. */
import { expect, test } from "vitest";
import { emptyFrontier, extend } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { Refusal } from "../../../../node/src/consensus/message.ts";
import { newestBeginning } from "../../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import {
  closedMembership,
  membershipAfter,
  noMembership,
} from "../../../../node/src/consensus/state/membership.ts";
import type { Replica, Setup } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { a, a2, a3, b, b2, b3, c, c2 } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  lastPosition,
  makeAck,
  makeAppend,
  makeBoot,
  makeEntries,
  makePrepare,
  makePromise,
  makeReport,
  makeRoster,
  makeView,
  receive,
  restarted,
  stepAll,
  syncDisk,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const log = makeEntries([
  [1, termStart([a, b, c])],
  [1, command(1)],
  [1, command(2)],
]);
const recovering = (entries: readonly Entry[] = []) =>
  ({ status: "recovering", last: lastPosition(entries) }) as const;

const named = makeRoster([a2, b2, c2]);
const cold = withColdStart(makeView(roster, 4, a), named, 5);

test("10.4 a recovering boot that the cold start lists may promise (Raft's vote)", () => {
  const { effects } = step(
    restarted(b2, { entries: log }, cold, [a2]),
    receive(a2, makePrepare(cold)),
  );
  expect(findMessages(effects, "promise", a2)).toEqual([makePromise(cold, recovering(log))]);
});

test("10.4 in a cold start, any boot of a member that only an earlier roster lists may promise", () => {
  const without = { ...cold, roster: makeRoster([a2, b2]) };
  const { effects } = step(restarted(c2, {}, without, [a2]), receive(a2, makePrepare(without)));
  expect(findMessages(effects, "promise", a2)).toHaveLength(1);
});

test("10.4 a boot may not promise if the cold start lists another boot of the same member", () => {
  const fresh = step(restarted(b3, {}, cold, [a2]), receive(a2, makePrepare(cold)));
  expect(findMessages(fresh.effects, "refusal", a2)).toMatchObject([{ reason: "recovering" }]);
});

test("10.4 recovering boots may not promise in a later mandate that is not a cold start", () => {
  const later = { ...cold, mandate: mandate(6) };
  const { effects } = step(restarted(b2, {}, later, [a2]), receive(a2, makePrepare(later)));
  expect(findMessages(effects, "refusal", a2)).toMatchObject([{ reason: "recovering" }]);
});

/** The leader that a cold start names. Its own log lacks the last entry. */
function gathering(changes: Partial<Setup> = {}, entries = log.slice(0, 2), view = cold): Replica {
  return syncDisk(restarted(a2, { entries }, view, [b2, c2], changes)).replica;
}

const promiseWith = (entries: readonly Entry[], view = cold) =>
  makePromise(view, recovering(entries));

/** More than two suspicion times without a message from C. */
const cFallsSilent = Array.from({ length: 9 }, (_, at) => tick((at + 1) * 250));

test("10.5 a cold start needs promises from all members, and adopts the most up-to-date log", () => {
  const two = step(gathering(), receive(b2, promiseWith(log.slice(0, 1)))).replica;
  expect(two.leadership?.stage).toBe("gathering");
  const three = stepAll(two, [
    receive(c2, promiseWith(log)),
    receive(c2, { kind: "fetched", term: term(5), after: lastPosition([]), entries: log }),
  ]).replica;
  expect(three.leadership?.stage).toBe("starting");
  expect(three.log.sharedEntries.slice(0, 3)).toEqual(log);
  const beginning = cold.beginnings.at(-1);
  expect(three.log.sharedEntries[3]?.body).toMatchObject({ roster: named, cold: true, beginning });
});

test("10.5 with COLD_START=majority, a cold start needs the promises of a quorum", () => {
  const own = gathering({ coldStart: "majority" });
  expect(own.leadership?.stage).toBe("gathering");
  const two = step(own, receive(b2, promiseWith(log.slice(0, 1)))).replica;
  expect(stepAll(two, cFallsSilent).replica.leadership?.stage).toBe("starting");
});

test("10.5 with COLD_START=majority, a cold start waits twenty times SUSPECT_AFTER_MS for a listed boot that still responds", () => {
  const two = step(gathering({ coldStart: "majority" }), receive(b2, promiseWith([]))).replica;
  const report = receive(c2, makeReport(4, recovering(log)));
  const seconds = Array.from({ length: 19 }, (_, at) => [report, tick((at + 1) * 1_000)]);
  const waiting = stepAll(two, seconds.flat()).replica;
  expect(waiting.leadership?.stage).toBe("gathering");
  expect(stepAll(waiting, [report, tick(20_000)]).replica.leadership?.stage).toBe("starting");
});

test("10.5 promises of boots that a cold start does not list do not count", () => {
  const own = gathering({ coldStart: "majority" });
  const other = step(
    own,
    receive(b, makePromise(cold, { last: lastPosition(log.slice(0, 1)) })),
  ).replica;
  expect(other.leadership?.stage).toBe("gathering");
});

/** C's removal is in the log, but not known to be committed. */
const leaving = makeEntries([
  [1, termStart([a, b, c])],
  [2, termStart([a, b])],
]);
const smaller: ContractView = {
  ...withColdStart(makeView(roster, 4, a), [a2, b2], 5),
};

test("10.5 a cold start needs promises from all members of an earlier roster that is still in force, from any of their boots", () => {
  const own = gathering({}, leaving, smaller);
  const both = step(own, receive(b2, promiseWith(leaving, smaller))).replica;
  expect(both.leadership?.stage).toBe("gathering");
  const all = step(both, receive(c2, promiseWith(leaving.slice(0, 1), smaller))).replica;
  expect(all.leadership?.stage).toBe("starting");
});

test("10.6 the term-start entry of a cold start is committed once all members have it", () => {
  const started = stepAll(gathering({}, log), [
    receive(b2, promiseWith(log)),
    receive(c2, promiseWith(log)),
  ]).replica;
  const leader = syncDisk(started).replica;
  const ack = makeAck(5, leader.log.last, { status: "recovering" });
  const two = step(leader, receive(b2, ack)).replica;
  expect(two.commitIndex).toBe(0);
  const three = step(two, receive(c2, ack)).replica;
  expect(three).toMatchObject({
    commitIndex: 4,
    status: "normal",
    leadership: { stage: "active" },
  });
});

test("10.6 with COLD_START=majority, the term-start entry of a cold start is committed once a quorum has it", () => {
  const inputs = [receive(b2, promiseWith(log)), ...cFallsSilent];
  const started = stepAll(gathering({ coldStart: "majority" }, log), inputs);
  const leader = syncDisk(started.replica).replica;
  expect(leader.commitIndex).toBe(0);
  const ack = makeAck(5, leader.log.last, { status: "recovering" });
  expect(step(leader, receive(b2, ack)).replica.commitIndex).toBe(4);
});

test("10.6 the term-start entry of a cold start must also reach all members of an earlier roster that is still in force", () => {
  const started = stepAll(gathering({}, leaving, smaller), [
    receive(b2, promiseWith(leaving, smaller)),
    receive(c2, promiseWith(leaving, smaller)),
  ]).replica;
  const leader = syncDisk(started).replica;
  const ack = makeAck(5, leader.log.last, { status: "recovering" });
  const both = step(leader, receive(b2, ack)).replica;
  expect(both.commitIndex).toBe(0);
  expect(step(both, receive(c2, ack)).replica.commitIndex).toBe(3);
});

/** The cold start after `restartedCluster`, whose leader has taken term 2 in mandate 1. */
const second = withColdStart(makeView(roster, 1, a), named, 2);
const third = { term: term(3), status: "recovering" } as const;

/** All three members have restarted on their disks. */
function restartedCluster() {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  for (const [at, one] of [a2, b2, c2].entries()) cluster.start(one, disks[at]);
  return cluster;
}

test("3.8 the boots that a cold start lists finish recovering when its term-start entry is committed, not before", () => {
  const cluster = restartedCluster();
  const statuses = () => new Set([a2, b2, c2].map((one) => cluster.replica(one).status));
  cluster.show(second, a2, b2);
  cluster.pass(500);
  expect(statuses()).toEqual(new Set(["recovering"]));
  cluster.show(second);
  cluster.pass(500);
  expect(statuses()).toEqual(new Set(["normal"]));
});

test("3.8 a boot that has the term-start entry of a cold start stays recovering until the entry is committed", () => {
  const cluster = restartedCluster();
  cluster.show(second);
  const { last } = cluster.replica(a2).log;
  const promise = makePromise(second, { ...third, last });
  cluster.take(a2, receive(b2, promise), receive(c2, promise));
  cluster.cut(c2);
  cluster.pass(300);
  expect(cluster.replica(b2)).toMatchObject({ status: "recovering", log: { last: { term: 3 } } });
  cluster.mend(c2);
  cluster.pass(300);
  expect(cluster.replica(b2).status).toBe("normal");
});

test("3.8 a boot does not finish recovering just because the entry that listed its previous boot is committed", () => {
  const [first] = log;
  if (first === undefined) throw new Error("expected an entry");
  const membership = closedMembership(membershipAfter(noMembership, [first]));
  const tree = extend(emptyFrontier, [first.hash], sha256Tree);
  const snapshot = { at: lastPosition([first]), membership, tree, state: new Uint8Array() };
  const beginning = newestBeginning(cold);
  const start = makeEntries(
    [[5, termStart(named, { cold: true, beginning })]],
    lastPosition([first]),
  );
  const createAppend = (commitIndex: number) =>
    makeAppend(cold, {
      previous: lastPosition([first]),
      entries: start,
      beginning,
      commitIndex,
      active: false,
    });
  const again = restarted(b2, { snapshot }, cold, [a2]);
  const statuses = [1, 2].map((at) => step(again, receive(a2, createAppend(at))).replica.status);
  expect(statuses).toEqual(["recovering", "normal"]);
});

test("10.6 the next leader requests a new cold start after a cold start has failed midway", () => {
  const cluster = restartedCluster();
  cluster.show(second);
  const getLeadership = () => cluster.replica(a2).leadership;
  for (const one of [b2, c2]) cluster.take(a2, receive(one, makePromise(second, third)));
  expect(getLeadership()?.stage).toBe("starting");
  const disk = cluster.crash(a2);
  cluster.deliver();
  cluster.start(a3, disk);
  cluster.pass(300);
  const next = { ...second, mandate: mandate(3), leader: b.member };
  cluster.show(next);
  cluster.pass(1_000);
  expect(findEffects(cluster.effects(b2), "cold-start")).toMatchObject([
    { kind: "cold-start", mandate: 3, bootKeys: [a3, b2, c2].map(({ bootKey }) => bootKey) },
  ]);
});

test("10.10 a boot that a cold start lists leads by the cold-start rules until it knows that the term-start entry is committed", () => {
  const cluster = restartedCluster();
  const refuse = (promisedTerm: number) => {
    const inTerm = cluster.replica(a2).leadership?.term ?? term(0);
    const reason = "higher-term-promised";
    const refusal = { kind: "refusal", term: inTerm, reason, promisedTerm: term(promisedTerm) };
    cluster.take(a2, receive(b2, refusal as Refusal));
  };
  cluster.cut(c2);
  cluster.show(second);
  refuse(7);
  cluster.pass(200);
  expect(cluster.replica(a2).leadership).toMatchObject({ term: 8, cold: true });
  cluster.mend(c2);
  cluster.pass(500);
  expect(cluster.replica(a2)).toMatchObject({ status: "normal", leadership: { cold: true } });
  refuse(20);
  cluster.pass(10_500);
  expect(cluster.replica(a2).leadership).toMatchObject({ term: 21, cold: false, stage: "active" });
});

test("10.10 a boot that the cold start does not list does not lead by the cold-start rules", () => {
  expect(restarted(makeBoot(0, 3), { entries: log }, cold).leadership).toMatchObject({
    cold: false,
  });
});
