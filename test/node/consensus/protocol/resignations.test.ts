/** protocol.md, 8.13: a leader votes against itself. */
import { expect, test } from "vitest";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, c, d, e } from "../boots.ts";
import { findEffects, findResignations, propose, receive } from "../support.ts";
import { createElectingCluster, electWithoutChain } from "./electingCluster.ts";

const stepDownFor = ({ member }: Boot) => ({ kind: "step-down", successor: member }) as const;

function createCluster(boots: readonly Boot[], chainWaitMs: number | null = 500) {
  const cluster = createElectingCluster(boots, { chainWaitMs });
  cluster.run(500);
  return cluster;
}

test.each([
  { count: 2, boots: [a, b], successor: b },
  { count: 5, boots: [a, b, c, d, e], successor: d },
])("8.13 $count members follow a resignation without the chain", ({ boots, successor }) => {
  const cluster = createCluster(boots);
  cluster.take(a, stepDownFor(successor));
  cluster.run(1_000);
  expect(cluster.findActive(boots)).toEqual([successor]);
});

test("8.13 a leader serves until its successor takes over", () => {
  const cluster = createCluster([a, b, c]);
  cluster.take(a, stepDownFor(c));
  cluster.run(300);
  cluster.take(a, propose(1));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(2);
});

test("8.13 the leader records its certificate by a handover, and the others pay only if that stays away", () => {
  const cluster = createCluster([a, b, c]);
  cluster.chain.readers = [a, b, c];
  cluster.take(a, stepDownFor(c));
  cluster.run(300);
  expect(findEffects(cluster.effects(a), "hand-over")).toEqual([
    { kind: "hand-over", mandate: 1, successor: c.member },
  ]);
  cluster.run(14_000);
  expect([a, b, c].flatMap(cluster.listSubmitted)).toEqual([]);
  cluster.run(2_000);
  expect(cluster.listSubmitted(b)).toMatchObject([{ mandate: 1, successor: c.member }]);
});

test("8.13 a leader hands over on the chain if no member joins its vote", () => {
  const cluster = createCluster([a, b, c]);
  cluster.take(a, stepDownFor(c));
  cluster.pass(400);
  expect(findEffects(cluster.effects(a), "hand-over")).toEqual([]);
  cluster.pass(100);
  expect(findEffects(cluster.effects(a), "hand-over")).toHaveLength(1);
});

test("8.13 with CHAIN_WAIT_MS=forever, a resignation waits for the handover, and lapses without it", () => {
  const cluster = createCluster([a, b, c], null);
  cluster.take(a, stepDownFor(c));
  cluster.run(10_000);
  expect(findEffects(cluster.effects(a), "hand-over")).toHaveLength(1);
  expect(findEffects(cluster.effects(b), "cast-vote")).toEqual([]);
  expect(cluster.findActive([a, b, c])).toEqual([a]);
  for (const member of [a, b, c]) expect(cluster.replica(member).suspicion.ownVote).toBeNull();
});

test("8.13 an unrecorded leader resigns too, but sends no handover, which the contract would refuse", () => {
  const cluster = electWithoutChain([a, b, c]);
  cluster.take(b, stepDownFor(c));
  cluster.run(1_000);
  expect(cluster.findActive([b, c])).toEqual([c]);
  expect(findEffects(cluster.effects(b), "hand-over")).toEqual([]);
});

test("8.13 members do not vote for a successor that they cannot reach", () => {
  const cluster = createCluster([a, b, c, d, e]);
  for (const member of [b, c, d]) cluster.take(member, { kind: "disconnected", boot: e });
  cluster.take(a, stepDownFor(e));
  cluster.run(1_000);
  expect(findEffects(cluster.effects(b), "sign-vote")).toEqual([]);
  expect(cluster.findActive([a, b, c, d, e])).toEqual([a]);
});

test("8.10 a leader that has served does not resign while it waits for promises in a higher term", () => {
  const cluster = createCluster([a, b, c]);
  const reason = "higher-term-promised";
  cluster.run(9_900);
  cluster.take(a, receive(c, { kind: "refusal", term: term(1), reason, promisedTerm: term(2) }));
  cluster.holdDisk(a);
  cluster.run(600);
  expect(cluster.replica(a).leadership).toMatchObject({ stage: "gathering", term: 3 });
  expect(findResignations(cluster.effects(a), a)).toEqual([]);
});
