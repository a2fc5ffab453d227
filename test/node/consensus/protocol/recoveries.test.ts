/** protocol.md, section 16. A, B and C are the old members, and D, E and F the new ones. */
import { expect, test } from "vitest";
import { newestBeginning } from "../../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { readEntry } from "../../../../node/src/consensus/state/entry.ts";
import { type Boot, noHash } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, c, d, d2, e, e2 } from "../boots.ts";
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
import { type Cluster, createCluster, createServingCluster } from "./cluster.ts";
import { runUntilServing } from "./fakeContract.ts";

const f = makeBoot(5);
const oldView = makeView(makeRoster([a, b, c]), 1, a);
const declared: ContractView = {
  ...makeView(makeRoster([]), 0, a),
  leader: null,
  genesisSize: 3,
  beginnings: [],
  recoveries: 1,
};
const genesis = { ...withColdStart(declared, [d, e, f], 2), leader: d.member };

/** The new members have run since before the declaration. No message of the genesis is delivered yet. */
function createNewCluster(view: ContractView = genesis): Cluster {
  const cluster = createCluster([d, e, f]);
  for (const earlier of [oldView, declared]) {
    cluster.show(earlier);
    cluster.pass(500);
  }
  cluster.show(view);
  return cluster;
}

/** The kinds of its effects and messages, except those that only exchange what the contract shows. */
function listActions(cluster: Cluster, boot: Boot): readonly string[] {
  return cluster
    .effects(boot)
    .map((effect) => (effect.kind === "send" ? effect.message.kind : effect.kind))
    .filter((kind) => !["report", "refusal", "elections", "refresh-view"].includes(kind));
}

test("16.1 the new members begin an empty log once their genesis is confirmed", () => {
  const cluster = createNewCluster({ ...genesis, confirmed: false });
  cluster.pass(1_000);
  expect(cluster.replica(e).promised).toBeNull();
  cluster.show(genesis);
  cluster.pass(500);
  expect(cluster.replica(d).leadership).toMatchObject({ stage: "active", startIndex: 1 });
  expect([cluster.replica(e).membership.beginning]).toEqual(genesis.beginnings);
});

test.each([
  { fault: "the first leader dies", ended: [d], started: [] },
  { fault: "another member dies", ended: [e], started: [] },
  { fault: "the first leader restarts", ended: [d], started: [d2] },
  { fault: "another member restarts", ended: [e], started: [e2] },
  { fault: "a quorum restarts", ended: [d, e], started: [d2, e2] },
])("16.1 the new cluster serves if $fault before the first term-start", ({ ended, started }) => {
  const cluster = createNewCluster();
  const disks = ended.map(cluster.crash);
  for (const [at, boot] of started.entries()) cluster.start(boot, disks[at]);
  const running = [d, e, f, ...started].filter((boot) => !ended.includes(boot));
  expect(runUntilServing(cluster, genesis, running)).toBeDefined();
  expect(cluster.replica(f).log.last.term).toBeGreaterThan(1e12);
});

test.each([1, 64])("16.2 the terms after recovery %i lie above all earlier ones", (recoveries) => {
  const cluster = createNewCluster({ ...genesis, recoveries });
  cluster.deliver();
  const { digest } = cluster.replica(e).setup;
  const terms = cluster.crash(e).entries.map(({ bytes }) => readEntry(bytes, noHash, digest)?.term);
  expect(terms).toEqual([recoveries * 1e12 + 1]);
});

test("16.2 nobody promises an abandoned term to a leader whose endpoint hides the recovery", () => {
  const cluster = createCluster([d, e, f]);
  cluster.show({ ...genesis, recoveries: 0 }, d);
  cluster.show(genesis, e, f);
  cluster.pass(500);
  expect(cluster.replica(e).promised).toBeNull();
  cluster.show(genesis);
  cluster.deliver();
  expect(cluster.replica(d).leadership).toMatchObject({ stage: "active", term: 1e12 + 1 });
});

test.each([
  { role: "leader", informed: a },
  { role: "follower", informed: b },
])("16.3 an old $role stops, although its peers have not read the recovery", ({ informed }) => {
  const cluster = createServingCluster([a, b, c]);
  for (const view of [declared, genesis]) {
    cluster.show(view, informed);
    cluster.pass(5_000);
    expect(cluster.replica(informed)).toMatchObject({ leadership: null, following: null, view });
    expect(listActions(cluster, informed)).toEqual([]);
  }
});

test("16.4 an old member that hears the new leader neither halts nor changes its disk", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.show(genesis);
  for (const boot of [d, e, f]) cluster.start(boot);
  cluster.pass(1_000);
  expect(cluster.replica(d).leadership).toMatchObject({ stage: "active", startIndex: 1 });
  expect(findMessages(cluster.effects(a), "refusal")).not.toEqual([]);
  expect(listActions(cluster, a)).toEqual([]);
});

test("16.4 a leader with a log takes no term of a recovery that its endpoint made up", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.show({ ...oldView, recoveries: 1 }, a);
  expect(cluster.replica(a)).toMatchObject({ leadership: null, promised: { term: 1 } });
});

test("16.5 nobody promises a term of a recovery that only the leader has read", () => {
  const cluster = createCluster([a, b, c]);
  cluster.show({ ...oldView, recoveries: 1 }, a);
  cluster.show(oldView, b, c);
  expect(runUntilServing(cluster, oldView, [b, c])).toBe(b);
  cluster.pass(1_000);
  expect(cluster.replica(b).leadership).toMatchObject({ stage: "active", term: 1 });
});

test("16.6 the old members go on if the chain takes the declaration back", () => {
  const cluster = createServingCluster([a, b, c]);
  for (const view of [declared, { ...genesis, confirmed: false }, oldView]) {
    cluster.show(view);
    cluster.pass(2_000);
  }
  const { commitIndex } = cluster.replica(b);
  cluster.take(a, propose(42));
  cluster.deliver();
  expect(cluster.replica(a).leadership).toMatchObject({ stage: "active", term: 2 });
  expect(cluster.replica(b).commitIndex).toBeGreaterThan(commitIndex);
});

test("16.7 the first certificate is anchored at once, and later ones at the usual interval", () => {
  const cluster = createCluster([d, e, f], { anchorEveryMs: 3_600_000, heartbeatMs: 500 });
  const checkpoint = {
    beginning: newestBeginning(genesis),
    index: 1,
    logRoot: noHash,
    stateHash: noHash,
  };
  const listAnchored = () =>
    findEffects(cluster.effects(d), "anchor").map((sent) => sent.checkpoint.index);
  function certify(index: number): void {
    const signed = { checkpoint: { ...checkpoint, index }, signature: "0x", wanting: false };
    for (const from of [e, f])
      cluster.take(d, receive(from, { kind: "checkpoint-signature", ...signed }));
  }
  cluster.show(genesis);
  certify(1);
  cluster.pass(2_000);
  expect(listAnchored()).toEqual([1]);
  cluster.pass(60_000);
  expect(listAnchored()).toEqual([1, 1]);
  cluster.show({ ...genesis, anchor: checkpoint });
  certify(2);
  cluster.pass(70_000);
  expect(listAnchored()).toEqual([1, 1]);
});
