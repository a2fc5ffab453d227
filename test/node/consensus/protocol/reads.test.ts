/** protocol.md, section 9. */
import { expect, test } from "vitest";
import {
  confirmedReadIndex,
  termToConfirm,
} from "../../../../node/src/consensus/replication/reads.ts";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, b2, c, d } from "../boots.ts";
import {
  findEffects,
  findMessages,
  makeAck,
  makeRoster,
  makeView,
  propose,
  receive,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const read = (...tickets: readonly number[]) => ({ kind: "read", tickets }) as const;
const getServedReads = (cluster: Cluster) =>
  findEffects(cluster.effects(a), "read-ready").map(({ tickets, index }) => ({ tickets, index }));
/** The ack of B or C to the last append that it was sent. */
const ackIn = (cluster: Cluster, round: number, changes: Parameters<typeof makeAck>[2] = {}) =>
  makeAck(1, cluster.replica(a).log.last, { round, ...changes });

test("9.1 a read is served once a quorum has confirmed the leader after the read arrived", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(b, c);
  const effects = cluster.take(a, read(1));
  const [round] = findMessages(effects, "append", b).map((append) => append.round);
  expect(round).toBe(1);
  cluster.take(a, receive(b, ackIn(cluster, 0)));
  expect(getServedReads(cluster)).toEqual([]);
  cluster.take(a, receive(b, ackIn(cluster, 1)));
  expect(getServedReads(cluster)).toEqual([{ tickets: [1], index: 1 }]);
});

test("9.1 a read uses the commit index from when it arrived", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.cut(b, c);
  cluster.take(a, read(1));
  cluster.take(a, propose(2));
  const { last } = cluster.replica(a).log;
  cluster.take(a, receive(c, makeAck(1, last, { round: 0 })));
  expect(cluster.replica(a).commitIndex).toBe(3);
  cluster.take(a, receive(c, makeAck(1, last, { round: 1 })));
  expect(getServedReads(cluster)).toEqual([{ tickets: [1], index: 2 }]);
});

test("9.1 acks that do not count towards a quorum do not confirm a read", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, { kind: "connected", boot: b2 });
  cluster.cut(b, c);
  cluster.take(a, read(1));
  cluster.take(a, receive(b2, ackIn(cluster, 1)));
  cluster.take(a, receive(b, ackIn(cluster, 1, { status: "recovering" })));
  expect(getServedReads(cluster)).toEqual([]);
  cluster.take(a, receive(c, ackIn(cluster, 1)));
  expect(getServedReads(cluster)).toHaveLength(1);
});

test("9.1 a deposed leader serves no reads", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.show(makeView(makeRoster([a, b, c]), 2, b), b, c);
  cluster.deliver();
  expect(cluster.replica(b).leadership?.stage).toBe("active");
  cluster.forget();
  cluster.take(a, read(1));
  cluster.deliver();
  cluster.show(makeView(makeRoster([a, b, c]), 2, b), a);
  expect(getServedReads(cluster)).toEqual([]);
  expect(findEffects(cluster.effects(a), "declined")).toEqual([{ kind: "declined", tickets: [1] }]);
});

test("9.2 a read does not wait for an earlier round, and an ack confirms only the rounds up to its own", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(b, c);
  const rounds = [1, 2, 3].map(
    (ticket) => findMessages(cluster.take(a, read(ticket)), "append", b).at(-1)?.round,
  );
  expect(rounds).toEqual([1, 2, 3]);
  cluster.take(a, receive(b, ackIn(cluster, 2)));
  expect(getServedReads(cluster).map(({ tickets }) => tickets)).toEqual([[1], [2]]);
});

test("9.2 while the number of rounds is at its limit, reads share the next round", () => {
  const cluster = createServingCluster([a, b, c], { batchesInFlightMax: 1 });
  cluster.cut(b, c);
  cluster.take(a, read(1));
  const later = [...cluster.take(a, read(2)), ...cluster.take(a, read(3))];
  expect(findMessages(later, "append")).toEqual([]);
  const next = cluster.take(a, receive(b, ackIn(cluster, 1)));
  expect(getServedReads(cluster)).toEqual([{ tickets: [1], index: 1 }]);
  expect(findMessages(next, "append", b).at(-1)?.round).toBe(2);
  cluster.take(a, receive(c, ackIn(cluster, 1)));
  expect(getServedReads(cluster)).toHaveLength(1);
  cluster.take(a, receive(c, ackIn(cluster, 2)));
  expect(getServedReads(cluster)).toEqual([
    { tickets: [1], index: 1 },
    { tickets: [2, 3], index: 1 },
  ]);
});

test("9.2 acks from before a read do not confirm the read", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(500);
  cluster.cut(b, c);
  cluster.take(a, read(1));
  cluster.pass(50);
  expect(getServedReads(cluster)).toEqual([]);
});

test("9.2 the only member of a cluster confirms its own reads", () => {
  const cluster = createServingCluster([a]);
  cluster.take(a, read(1));
  expect(getServedReads(cluster)).toEqual([{ tickets: [1], index: 1 }]);
});

test("9.3 a follower's read needs no heartbeat round if the follower and the leader form a quorum", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, propose(2));
  const confirmed = termToConfirm(cluster.replica(b), a);
  expect(confirmedReadIndex(cluster.replica(a), b, confirmed)).toEqual({ index: 2, term: 1 });
});

test("9.3 a follower's read needs a heartbeat round in a cluster of four", () => {
  expect(confirmedReadIndex(createServingCluster([a, b, c, d]).replica(a), b, term(1))).toBeNull();
});

test("9.3 a follower's confirmation of the leader counts only from a valid boot, in the leader's term, and at an active leader", () => {
  const cluster = createServingCluster([a, b, c]);
  const leader = cluster.replica(a);
  expect(confirmedReadIndex(leader, b, undefined)).toBeNull();
  expect(confirmedReadIndex(leader, b, term(2))).toBeNull();
  expect(confirmedReadIndex(leader, b2, term(1))).toBeNull();
  expect(confirmedReadIndex(leader, a, term(1))).toBeNull();
  expect(confirmedReadIndex({ ...leader, status: "recovering" }, b, term(1))).toBeNull();
  expect(confirmedReadIndex(cluster.replica(c), b, term(1))).toBeNull();
});

test("9.3 a follower does not confirm the leader while it recovers, or after it has promised a later term", () => {
  const cluster = createServingCluster([a, b, c]);
  const follower = cluster.replica(c);
  expect(termToConfirm(follower, a)).toBe(1);
  expect(termToConfirm(follower, b)).toBeUndefined();
  expect(termToConfirm({ ...follower, status: "recovering" }, a)).toBeUndefined();
  const promised = { term: term(2), leaderBootKey: b.bootKey };
  expect(termToConfirm({ ...follower, promised }, a)).toBeUndefined();
});
