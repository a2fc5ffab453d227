/**
 * protocol.md, 2.5, 3.9, 4.1 and 4.7: the replicas count terms themselves, and a leader takes a term above every
 * promise.
 */
import { expect, test } from "vitest";
import type { Refusal } from "../../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, c, d } from "../boots.ts";
import {
  findMessages,
  findResignations,
  makeAppend,
  makeBoot,
  makeEntries,
  makePrepare,
  makeRoster,
  makeView,
  observeView,
  propose,
  receive,
  registered,
  restarted,
  termStart,
  tick,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);

const refusal = (changes: Partial<Refusal> = {}): Refusal => ({
  kind: "refusal",
  term: term(1),
  reason: "higher-term-promised",
  promisedTerm: term(7),
  ...changes,
});

test("2.5 a restarted leader continues to lead, in a new term of the same mandate", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.start(a2, cluster.crash(a));
  cluster.pass(500);
  expect(cluster.replica(a2).leadership).toMatchObject({ term: 2, mandate: 1, stage: "active" });
  expect(cluster.replica(b).following).toMatchObject({ term: 2, mandate: 1, active: true });
});

test("3.9 the promised term on a disk binds every later boot, whatever the contract shows", () => {
  const promised = { term: term(5), leaderBootKey: c.bootKey };
  const again = restarted(makeBoot(1, 2), { promised }, view, [a]);
  const { replica, effects } = step(again, receive(a, makeAppend(view)));
  expect(findMessages(effects, "refusal", a)).toMatchObject([{ promisedTerm: 5 }]);
  expect(replica.promised).toEqual(promised);
});

test("4.1 a new leader chooses a term above its promised term and all terms in its log", () => {
  const promised = { term: term(5), leaderBootKey: a.bootKey };
  expect(restarted(a2, { promised }, view).leadership?.term).toBe(6);
  const entries = makeEntries([[8, termStart(roster)]]);
  expect(restarted(a2, { promised, entries }, view).leadership?.term).toBe(9);
});

test.each([
  { why: "a higher term was promised", said: refusal(), next: 8 },
  {
    why: "this term was promised to another boot",
    said: refusal({ reason: "other-boot-promised", promisedTerm: term(1) }),
    next: 2,
  },
])("4.7 a leader that is refused because $why moves to a higher term", ({ said, next }) => {
  const refused = step(registered(a, view, [b, c]), receive(b, said)).replica;
  expect(findMessages(step(refused, tick(99)).effects, "prepare")).toEqual([]);
  const { replica, effects } = step(refused, tick(100));
  expect(findMessages(effects, "prepare", c)).toEqual([makePrepare(view, { term: term(next) })]);
  expect(replica.promised).toEqual({ term: next, leaderBootKey: a.bootKey });
});

test.each([
  { why: "by a recovering member", said: refusal({ reason: "recovering" }) },
  { why: "by a member with a stale view", said: refusal({ reason: "not-the-leader-by-my-view" }) },
  { why: "for another term", said: refusal({ term: term(3) }) },
  { why: "with an implausibly high term", said: refusal({ promisedTerm: term(2 ** 48 - 1) }) },
])("4.7 a leader that is refused $why keeps its term", ({ said }) => {
  const refused = step(registered(a, view, [b, c]), receive(b, said)).replica;
  expect(step(refused, tick(1_000)).replica.leadership?.term).toBe(1);
});

test("4.7 a leader also moves to a higher term for a pending node, which could otherwise never follow it", () => {
  const refused = step(registered(a, view, [b, c, d]), receive(d, refusal())).replica;
  expect(step(refused, tick(100)).replica.leadership?.term).toBe(8);
});

/** A leads and B follows it. C is bound to a term that its endpoint made up, and holds an entry of that term. */
function createClusterWithHigherPromise(): Cluster {
  const cluster = createServingCluster([a, b, c]);
  const madeUp = makeView(roster, 900, d);
  const { last } = cluster.replica(c).log;
  const entries = makeEntries([[7, termStart(roster)]], last);
  const append = makeAppend(madeUp, { term: term(7), previous: last, entries });
  cluster.take(c, observeView(madeUp), receive(d, append));
  cluster.pass(300);
  cluster.show(view, c);
  return cluster;
}

test("4.7 a leader with a quorum moves to a higher term only once in ten times SUSPECT_AFTER_MS", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, receive(c, refusal()));
  cluster.pass(100);
  cluster.take(a, receive(c, refusal({ term: term(8), promisedTerm: term(20) })));
  cluster.pass(9_800);
  expect(cluster.replica(a).leadership).toMatchObject({ term: 8, stage: "active" });
  cluster.pass(300);
  expect(cluster.replica(a).leadership).toMatchObject({ term: 21, stage: "active" });
});

test("4.7 a leader with a quorum moves to a higher term for one member at once", () => {
  const cluster = createClusterWithHigherPromise();
  const others: readonly Boot[] = [a, b, c];
  // All follow A, without a transaction or a restart.
  cluster.pass(1_000);
  expect(cluster.replica(a).leadership).toMatchObject({ term: 8, mandate: 1, stage: "active" });
  expect(cluster.replica(c)).toMatchObject({ status: "normal", following: { term: 8 } });
  const kinds = others.flatMap((one) => cluster.effects(one).map(({ kind }) => kind));
  expect(kinds).not.toContain("hand-over");
  expect(kinds).not.toContain("submit-no-confidence");
  expect(kinds).not.toContain("halt");
});

/** A leads mandate 2. A's own endpoint shows that the contract has reverted that mandate. */
function createClusterWithRevertedMandate(shown: ContractView): Cluster {
  const cluster = createServingCluster([a, b, c]);
  cluster.show(makeView(roster, 2, a));
  cluster.deliver();
  expect(cluster.replica(a).leadership).toMatchObject({ mandate: 2, stage: "active" });
  cluster.show(shown, a);
  return cluster;
}

test.each([
  { says: "an earlier mandate", shown: view },
  { says: "another roster", shown: makeView(makeRoster([a, b, d]), 2, a) },
])(
  "4.7 a leader keeps leading for ten times SUSPECT_AFTER_MS if a reorganisation replaces its mandate with $says",
  ({ shown }) => {
    const cluster = createClusterWithRevertedMandate(shown);
    cluster.pass(9_500);
    // Otherwise A would go by the mandate that its peers have read (13.8).
    cluster.show(shown, b, c);
    cluster.pass(400);
    cluster.take(a, propose(1));
    cluster.deliver();
    expect(cluster.replica(a).commitIndex).toBe(cluster.replica(a).log.last.index);
    expect(cluster.replica(a).leadership).toMatchObject({ term: 2, mandate: 2, stage: "active" });
    cluster.pass(200);
    const { leadership } = cluster.replica(a);
    expect(leadership).toMatchObject({ term: 3, mandate: shown.mandate, roster: shown.roster });
  },
);

test("4.7 a refusal does not hurry a leader into the earlier mandate that its endpoint shows", () => {
  const cluster = createClusterWithRevertedMandate(view);
  cluster.take(a, receive(c, refusal({ term: term(2) })));
  cluster.pass(5_000);
  expect(cluster.replica(a).leadership).toMatchObject({ term: 2, mandate: 2, stage: "active" });
});

test("4.7 a leader keeps its term if the contract shows its mandate again", () => {
  const cluster = createClusterWithRevertedMandate(view);
  cluster.pass(9_000);
  cluster.show(makeView(roster, 2, a), a);
  cluster.pass(100);
  cluster.show(view, a);
  cluster.pass(9_000);
  expect(cluster.replica(a).leadership).toMatchObject({ term: 2, stage: "active" });
  expect(findResignations(cluster.effects(a), a)).toEqual([]);
});
