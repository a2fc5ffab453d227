/** protocol.md, 11.1 and 11.2: how a pending node becomes a member. */
import { expect, test } from "vitest";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d, d2 } from "../boots.ts";
import {
  findEffects,
  findMessages,
  lastPosition,
  makeAck,
  makePrepare,
  makePromise,
  makeReport,
  makeRoster,
  makeView,
  makeVote,
  propose,
  receive,
  registered,
  stepAll,
  syncDisk,
  tick,
} from "../support.ts";
import { createClusterWithLearner } from "./cluster.ts";

const three = makeRoster([a, b, c]);
const view = makeView(three, 1, a);
const viewWithPending = (one: Boot): ContractView => ({
  ...view,
  pending: [{ slot: 3, id: one.member, bootKey: one.bootKey }],
});

test("11.1 the leader streams the log to a pending node", () => {
  const cluster = createClusterWithLearner();
  cluster.show(viewWithPending(d));
  cluster.take(a, propose(1));
  cluster.pass(100);
  expect(cluster.replica(d)).toMatchObject({ status: "recovering", commitIndex: 2 });
});

test("11.1 a pending node's acks do not count", () => {
  const cluster = createClusterWithLearner();
  cluster.show(viewWithPending(d));
  cluster.cut(b, c);
  cluster.take(a, propose(1));
  cluster.pass(100);
  expect(cluster.replica(d).log.last).toEqual(cluster.replica(a).log.last);
  cluster.take(a, receive(d, makeAck(1, cluster.replica(a).log.last)));
  expect(cluster.replica(a).commitIndex).toBe(1);
});

test("11.1 a pending node makes no promise (Raft's vote), and a promise from it would not count", () => {
  const learner = registered(d, viewWithPending(d), [a]);
  const afterPrepare = step(learner, receive(a, makePrepare(view)));
  expect(findMessages(afterPrepare.effects, "refusal", a)).toMatchObject([
    { reason: "recovering" },
  ]);
  const own = syncDisk(registered(a, viewWithPending(d), [b, c, d])).replica;
  const updated = step(own, receive(d, makePromise(view))).replica;
  expect(updated.leadership?.stage).toBe("gathering");
  expect(step(updated, receive(b, makePromise(view))).replica.leadership?.stage).toBe("starting");
});

test("11.1 a pending node does not vote, and a vote from it does not count", () => {
  const learner = registered(d, viewWithPending(d), [a, b, c]);
  const updated = stepAll(learner, [tick(9_900), receive(b, makeReport(1)), tick(10_000)]);
  expect(findEffects(updated.effects, "sign-vote")).toEqual([]);
  const deadline = 1_700_000_060;
  const member = registered(b, viewWithPending(d), [a, c, d]);
  const suspecting = step(member, tick(2_001)).replica;
  const voted = step(suspecting, receive(d, makeVote(1, c, deadline))).replica;
  expect(voted.suspicion.votes.size).toBe(0);
});

test("11.2 the leader requests the admission of a node that has all entries that were committed SUSPECT_AFTER_MS ago", () => {
  const cluster = createClusterWithLearner();
  cluster.cut(d);
  cluster.take(a, propose(1));
  cluster.pass(1_100);
  cluster.show(viewWithPending(d));
  const [first, second] = cluster
    .replica(a)
    .log.sharedEntries.map((entry) => lastPosition([entry]));
  if (first === undefined || second === undefined) throw new Error("expected two entries");
  const asLearner = { status: "recovering" } as const;
  cluster.take(a, receive(d, makeAck(1, first, asLearner)));
  cluster.pass(100);
  expect(findEffects(cluster.effects(a), "admit")).toEqual([]);

  cluster.take(a, propose(2), receive(d, makeAck(1, second, asLearner)));
  cluster.pass(100);
  expect(cluster.replica(a).commitIndex).toBe(3);
  expect(findEffects(cluster.effects(a), "admit")).toEqual([
    { kind: "admit", mandate: 1, member: d.member, bootKey: d.bootKey },
  ]);
});

test("11.2 a pending node that restarted is admitted with its newly registered boot", () => {
  const cluster = createClusterWithLearner();
  cluster.start(d2, cluster.crash(d));
  cluster.show(viewWithPending(d));
  cluster.pass(1_500);
  expect(cluster.replica(d2).commitIndex).toBe(1);
  expect(findEffects(cluster.effects(a), "admit")).toEqual([]);
  cluster.show(viewWithPending(d2));
  cluster.pass(200);
  expect(findEffects(cluster.effects(a), "admit")).toHaveLength(1);
});

test("11.2 a pending node that is silent is not admitted", () => {
  const cluster = createClusterWithLearner();
  cluster.pass(200);
  cluster.cut(d);
  cluster.pass(1_000);
  cluster.show(viewWithPending(d));
  cluster.pass(200);
  expect(cluster.replica(d).log.last).toEqual(cluster.replica(a).log.last);
  expect(findEffects(cluster.effects(a), "admit")).toEqual([]);
});
