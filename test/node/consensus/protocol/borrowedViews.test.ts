/** protocol.md, 13.8: members whose endpoints show different mandates. */
import { expect, test } from "vitest";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, c, c2, d, e } from "../boots.ts";
import { makeView } from "../support.ts";
import { createElectingCluster } from "./electingCluster.ts";

/** A has handed over to B on the chain, and is gone. Only B reads that. */
function createClusterAfterHandOver(boots: readonly Boot[], stuck: readonly Boot[] = []) {
  const cluster = createElectingCluster(boots);
  cluster.crash(a);
  cluster.record(2, b);
  cluster.chain.readers = [b];
  cluster.chain.stuck = stuck;
  return cluster;
}

test.each([
  { endpoint: "is down", stuck: [] },
  { endpoint: "is stuck at an old block", stuck: [c] },
])("13.8 a member whose endpoint $endpoint follows a handover", ({ stuck }) => {
  const cluster = createClusterAfterHandOver([a, b, c], stuck);
  cluster.run(1_600);
  expect(cluster.findActive([b, c])).toEqual([b]);
  const term = cluster.replica(b).leadership?.term;
  cluster.run(10_000);
  expect(cluster.replica(b).leadership).toMatchObject({ stage: "active", term });
  expect(cluster.replica(c).elections).toMatchObject({
    borrowed: { mandate: 2, leader: b.member },
    behind: stuck.length > 0 ? { mandate: 2 } : null,
  });
  cluster.show(cluster.chain.view, c);
  expect(cluster.replica(c).view).toEqual(cluster.chain.view);
  expect(cluster.replica(c).elections.behind).toBeNull();
});

test("13.8 members agree on a handover that only one of them read before all endpoints failed", () => {
  const cluster = createElectingCluster([a, b, c]);
  cluster.crash(a);
  cluster.show(makeView(cluster.roster, 2, b), b);
  cluster.run(3_000);
  expect(cluster.findActive([b, c])).toEqual([b]);
});

test("13.8 three members of five serve, although only one of them can read a handover", () => {
  const cluster = createClusterAfterHandOver([a, b, c, d, e], [c]);
  cluster.crash(e);
  cluster.run(3_000);
  expect(cluster.findActive([b, c, d])).toEqual([b]);
});

test("13.8 a member whose endpoint is stuck learns that an election was recorded", () => {
  const cluster = createElectingCluster([a, b, c]);
  cluster.crash(a);
  cluster.chain.stuck = [c];
  cluster.run(2_000);
  expect(cluster.unrecordedAt(c)).toHaveLength(1);
  cluster.record(2, b);
  cluster.chain.readers = [b];
  cluster.run(2_000);
  expect(cluster.unrecordedAt(c)).toEqual([]);
  expect(cluster.replica(c).elections.behind).toMatchObject({ mandate: 2 });
});

test("13.8 a borrowed view ends when no member reads it any more", () => {
  const cluster = createClusterAfterHandOver([a, b, c], [c]);
  cluster.run(3_000);
  cluster.record(1, a);
  cluster.run(5_000);
  expect(cluster.replica(c).elections.borrowed).toBeNull();
  expect(cluster.findActive([b, c])).toHaveLength(1);
});

test("13.8 a peer whose endpoint lies cannot depose the leader of members that cannot read the chain", () => {
  const cluster = createElectingCluster([a, b, c]);
  cluster.record(9, b);
  cluster.chain.readers = [b];
  cluster.run(5_000);
  expect(cluster.findActive([a, b, c])).toEqual([a]);
  expect(cluster.replica(c).view?.mandate).toBe(1);
});

test("13.8 a quorum with the same read elects its own leader, whatever another member has read", () => {
  const cluster = createElectingCluster([a, b, c, d, e]);
  cluster.crash(a);
  cluster.record(9, b);
  cluster.chain.readers = [b];
  cluster.chain.stuck = [c, d, e];
  cluster.run(8_000);
  expect(cluster.findActive([b, c, d, e])).toHaveLength(1);
  for (const member of [c, d, e]) expect(cluster.replica(member).elections.borrowed).toBeNull();
});

test("13.8 a quorum of restarted members keeps the read that their cold start needs", () => {
  const cluster = createElectingCluster([a, b, c]);
  cluster.start(a2, cluster.crash(a));
  cluster.start(c2, cluster.crash(c));
  cluster.record(9, b);
  cluster.chain.readers = [b];
  cluster.chain.stuck = [a2, c2];
  cluster.run(5_000);
  for (const member of [a2, c2]) expect(cluster.replica(member).view?.mandate).toBe(1);
});

test("13.8 a member follows a quorum whose endpoints are stuck, and they notice that they are behind", () => {
  const cluster = createElectingCluster([a, b, c]);
  cluster.record(3, a);
  cluster.chain.stuck = [b, c];
  cluster.start(a2, cluster.crash(a));
  cluster.chain.readers = [a2];
  cluster.run(15_000);
  expect(cluster.findActive([a2, b, c])).toHaveLength(1);
  expect(cluster.replica(a2)).toMatchObject({ status: "normal", elections: { behind: null } });
  expect(cluster.listSubmitted(a2)).toEqual([]);
  for (const member of [b, c]) expect(cluster.replica(member).elections.behind?.mandate).toBe(3);

  cluster.chain.stuck = [];
  cluster.chain.readers = [a2, b, c];
  cluster.run(15_000);
  expect(cluster.findActive([a2, b, c])).toEqual([a2]);
});
