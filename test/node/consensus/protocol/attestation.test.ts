/** protocol.md, 2.4, 11.9 to 11.11: what happens, and what does not, when attestation refuses a boot. */
import { expect, test } from "vitest";
import type { Input } from "../../../../node/src/consensus/input.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, c, d } from "../boots.ts";
import {
  findEffects,
  findResignations,
  makeBoot,
  makeRoster,
  makeView,
  propose,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const three = makeRoster([a, b, c]);
const view = makeView(three, 1, a);

/** The input that lists all boots that attestation refuses. */
const refusing = (...boots: readonly Boot[]): Input => ({
  kind: "attested",
  refusedBoots: boots.map(({ bootKey }) => bootKey),
});

/** The members whose removal this leader submits with a quorum's consent. */
function removals(cluster: Cluster, by = a) {
  return findEffects(cluster.effects(by), "submit-removal").map(({ member }) => member);
}

test("2.4 an ack counts even if the leader has rejected the attestation of the sender", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.crash(c);
  cluster.take(a, refusing(b));
  cluster.take(a, propose(1));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(2);
});

test("2.4 a follower acknowledges entries even if it has rejected the leader's attestation", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.crash(c);
  cluster.take(b, refusing(a));
  cluster.take(a, propose(1));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(2);
});

test("2.4 promises are sent and counted even between members that have rejected each other's attestation", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.crash(c);
  cluster.take(a, refusing(b));
  cluster.take(b, refusing(a));
  cluster.show(makeView(three, 2, b));
  cluster.deliver();
  expect(cluster.replica(b).leadership).toMatchObject({ term: 2, stage: "active" });
});

test("2.4 the vote of a member whose attestation was rejected still counts", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.crash(a);
  cluster.take(b, refusing(c));
  cluster.pass(1_200);
  const [signRequest] = findEffects(cluster.effects(c), "sign-vote");
  const { kind: _, ...signed } = signRequest ?? expect.unreachable("expected a vote of C's");
  const vote = { kind: "no-confidence", ...signed, signature: "0x00" } as const;
  cluster.take(b, { kind: "received", from: c, message: vote });
  expect(cluster.replica(b).suspicion.votes.get(c.member)?.message).toEqual(vote);
});

test("11.11 a member is not removed because the attestation of one of its earlier boots was rejected", () => {
  const cluster = createServingCluster([a, b, c]);
  const disk = cluster.crash(c);
  const restarted = makeBoot(2, 2);
  cluster.start(restarted, disk);
  cluster.pass(500);
  expect(cluster.replica(restarted).status).toBe("normal");
  for (const one of [a, b]) cluster.take(one, refusing(c));
  cluster.pass(3_000);
  expect(removals(cluster)).toEqual([]);
  for (const one of [a, b]) cluster.take(one, refusing(restarted));
  cluster.pass(600);
  expect(removals(cluster)).toEqual([c.member]);
});

test("11.11 a member whose attestation is accepted again is not removed", () => {
  const cluster = createServingCluster([a, b, c]);
  for (const one of [a, b]) cluster.take(one, refusing(c));
  for (const one of [a, b]) cluster.take(one, refusing());
  cluster.pass(3_000);
  expect(removals(cluster)).toEqual([]);
});

test("11.9 a member whose attestation was rejected counts as unreachable, so no member that the quorum needs is removed", () => {
  const removedBy = (...refused: readonly Boot[]) => {
    const cluster = createServingCluster([a, b, c, d]);
    for (const one of [a, b, c]) cluster.take(one, refusing(...refused));
    cluster.pass(800);
    return removals(cluster);
  };
  expect(removedBy(c, d)).toEqual([]);
  expect(removedBy(d)).toEqual([d.member]);
});

test("11.9 a leader loses its quorum if it rejects the attestations of the members that it needs for one", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(300);
  cluster.take(a, refusing(b, c));
  const lastMs = cluster.replica(a).leadership?.quorumAwakeMs;
  cluster.pass(300);
  expect(cluster.replica(a).leadership?.quorumAwakeMs).toBe(lastMs);
});

test("11.9 a member whose attestation was rejected is never chosen as the next leader", () => {
  const successorNamedBy = (one: Boot, refused: readonly Boot[]) => {
    const cluster = createServingCluster([a, b, c]);
    cluster.crash(a);
    cluster.take(one, refusing(...refused));
    cluster.pass(1_200);
    return findEffects(cluster.effects(one), "sign-vote").map(({ successor }) => successor);
  };
  expect(successorNamedBy(c, [])).toEqual([b.member]);
  expect(successorNamedBy(c, [b])).toEqual([c.member]);
  expect(successorNamedBy(b, [b])).toEqual([c.member]);
});

test("11.9 a pending node whose attestation was rejected is not admitted", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.start(d);
  cluster.take(d, { kind: "registered" });
  cluster.take(a, refusing(d));
  cluster.show({ ...view, pending: [{ slot: 3, id: d.member, bootKey: d.bootKey }] });
  cluster.pass(3_000);
  expect(findEffects(cluster.effects(a), "admit")).toEqual([]);
  cluster.take(a, refusing());
  cluster.pass(200);
  expect(findEffects(cluster.effects(a), "admit")).toMatchObject([{ member: d.member }]);
});

test("11.9 a cold start waits for a member whose attestation was rejected, as it does for an unreachable member", () => {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map((one) => [one, cluster.crash(one)] as const);
  const restarted = disks.map(([, disk], slot) => [makeBoot(slot, 2), disk] as const);
  for (const [one, disk] of restarted) cluster.start(one, disk);
  const [a2, , c2] = restarted.map(([one]) => one) as [Boot, Boot, Boot];
  cluster.take(a2, refusing(c2));
  cluster.show(view);
  cluster.pass(5_000);
  expect(findEffects(cluster.effects(a2), "cold-start")).toEqual([]);
  cluster.take(a2, refusing());
  cluster.pass(3_000);
  const bootKeys = restarted.map(([{ bootKey }]) => bootKey);
  expect(findEffects(cluster.effects(a2), "cold-start")[0]).toMatchObject({ bootKeys });
});

test("11.10 a leader whose own attestation is rejected transfers leadership to a member whose attestation is accepted", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(300);
  cluster.take(a, refusing(a, b));
  cluster.pass(100);
  expect(findResignations(cluster.effects(a), a)).toEqual([{ mandate: 1, successor: c.member }]);
});

test("11.10 a leader whose attestation the other members reject is voted out, and the next leader removes it", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(300);
  // The others now refuse A's connections, so that nothing from A reaches them.
  cluster.cut(a);
  for (const one of [b, c]) cluster.take(one, refusing(a));
  cluster.pass(1_200);
  for (const one of [b, c]) {
    expect(findEffects(cluster.effects(one), "sign-vote")).toMatchObject([{ successor: b.member }]);
  }
  cluster.show(makeView(three, 2, b), b, c);
  cluster.pass(1_000);
  expect(cluster.replica(b).leadership).toMatchObject({ term: 2, stage: "active" });
  expect(removals(cluster, b)).toEqual([a.member]);
});
