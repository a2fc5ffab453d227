/** protocol.md, 8.16: a leader that clients cannot reach is replaced by a member that they can. */
import { expect, test } from "vitest";
import type { Effect } from "../../../../node/src/consensus/effect.ts";
import type { Input } from "../../../../node/src/consensus/input.ts";
import type { Boot, MemberId } from "../../../../node/src/consensus/state/ids.ts";
import { isStable } from "../../../../node/src/runtime/calls/currentLeader.ts";
import { a, b, c } from "../boots.ts";
import { findEffects, makeVote, propose } from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const probed = (leader: Boot | null, ...reachable: readonly Boot[]): Input => ({
  kind: "endpoints-probed",
  unreachableLeader: leader?.member ?? null,
  unreachableMs: 10_000,
  reachable: reachable.map(({ member }) => member),
});

/** Lets ten seconds pass while the leader writes, and signs each vote that is asked for. */
function run(cluster: Cluster): readonly Effect[] {
  const all: Effect[] = [];
  for (let round = 0; round < 100; round += 1) {
    cluster.forget();
    cluster.take(a, propose(1));
    cluster.pass(100);
    for (const voter of [b, c]) {
      for (const { successor, deadline } of findEffects(cluster.effects(voter), "sign-vote")) {
        cluster.take(voter, { kind: "vote-signed", vote: makeVote(1, b, deadline, { successor }) });
      }
    }
    cluster.deliver();
    all.push(...cluster.effects(b), ...cluster.effects(c));
  }
  return all;
}

function elected(effects: readonly Effect[]): readonly MemberId[] {
  return [
    ...new Set(findEffects(effects, "submit-no-confidence").map(({ successor }) => successor)),
  ];
}

test.each([
  { name: "both followers are reachable", byB: [b, c], byC: [b, c], successor: b },
  { name: "the first follower is unreachable", byB: [c], byC: [c], successor: c },
  { name: "only the first follower reaches itself", byB: [b, c], byC: [c], successor: c },
  { name: "followers reach only each other", byB: [c], byC: [b], successor: c },
])(
  "8.16 a majority that cannot reach the leader's client endpoint elects a member whose endpoint it can reach: $name",
  ({ byB, byC, successor }) => {
    const cluster = createServingCluster([a, b, c]);
    cluster.take(b, probed(a, ...byB));
    cluster.take(c, probed(a, ...byC));
    expect(elected(run(cluster))).toEqual([successor.member]);
  },
);

test("8.16 no member votes against the leader if no other member's client endpoint responds either", () => {
  const cluster = createServingCluster([a, b, c]);
  for (const voter of [b, c]) cluster.take(voter, probed(a));
  expect(findEffects(run(cluster), "sign-vote")).toEqual([]);
});

test("8.16 no leader is elected if each member can reach only its own client endpoint", () => {
  const cluster = createServingCluster([a, b, c]);
  for (const voter of [b, c]) cluster.take(voter, probed(a, voter));
  expect(elected(run(cluster))).toEqual([]);
});

test("8.16 a minority that cannot reach the leader's client endpoint sends no transaction, and withdraws its vote when the endpoint responds", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(b, probed(a, b, c));
  const effects = run(cluster);
  expect(findEffects(effects, "note").map(({ event }) => event)).toEqual([
    "leader-suspected",
    "no-confidence-signed",
  ]);
  expect([elected(effects), findEffects(effects, "cast-vote")]).toEqual([[], []]);
  expect(isStable(cluster.replica(b))).toBe(true);

  cluster.take(b, probed(null));
  expect(findEffects(run(cluster), "note")).toMatchObject([{ event: "no-confidence-withdrawn" }]);
  expect(cluster.replica(c).suspicion.votes.size).toBe(0);
});

test("8.16 a failed probe of a former leader's client endpoint does not count against the current leader", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(b, probed(c, b));
  expect(findEffects(run(cluster), "sign-vote")).toEqual([]);
});
