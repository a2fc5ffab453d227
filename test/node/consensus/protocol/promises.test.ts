/** protocol.md, 4.1 to 4.7: what a leader asks for, and when a replica promises. */
import { expect, test } from "vitest";
import { emptyFrontier } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { Message } from "../../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { noMembership } from "../../../../node/src/consensus/state/membership.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, b2, c, d } from "../boots.ts";
import {
  command,
  connect,
  findEffects,
  findMessages,
  lastPosition,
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
  stepAll,
  termStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const genesis = makeRoster([a, b, c]);
const viewIn = (inTerm: number, leader: Boot) => makeView(genesis, inTerm, leader);
const entries = makeEntries([
  [3, termStart(genesis)],
  [3, command(1)],
]);

const createChunk = (view: ContractView): Message => ({
  ...makePrepare(view),
  kind: "snapshot-chunk",
  at: lastPosition(entries),
  membership: noMembership,
  tree: emptyFrontier,
  offset: 0,
  totalBytes: 1,
  bytes: Uint8Array.of(1),
});

test("4.1 a new leader makes its own promise durable, then sends a prepare message to every connected node", () => {
  const before = stepAll(registered(a, viewIn(1, b), [b, c, b2, d]), [
    { kind: "disconnected", boot: d },
  ]);
  const { effects } = step(before.replica, observeView(viewIn(2, a)));
  const prepares = findEffects(effects, "send").filter(({ message }) => message.kind === "prepare");
  expect(prepares.map(({ to }) => to)).toEqual([b, c, b2]);
  expect(new Set(prepares.map(({ after }) => after))).toEqual(new Set(["durable"]));
  expect(prepares[0]?.message).toEqual(makePrepare(viewIn(2, a), { term: term(1) }));
  const promised = { term: 1, leaderBootKey: a.bootKey };
  expect(effects.slice(0, 2)).toEqual([
    { kind: "persist", writes: [{ kind: "promise", promised }] },
    prepares[0],
  ]);
});

test("4.1 a node that becomes reachable later is sent the prepare message when it connects", () => {
  const gathering = registered(a, viewIn(2, a), [b]);
  expect(findMessages(stepAll(gathering, connect(c)).effects, "prepare", c)).toHaveLength(1);
});

test("4.2 a replica promises (Raft's vote) if its view of the contract shows the sender as leader", () => {
  const { replica, effects } = step(
    registered(b, viewIn(2, a), [a, c]),
    receive(a, makePrepare(viewIn(2, a))),
  );
  expect(findMessages(effects, "promise", a)).toHaveLength(1);
  expect(replica.promised).toMatchObject({ term: 2, leaderBootKey: a.bootKey });
});

test.each([
  { says: "another leader", view: viewIn(2, c) },
  { says: "another roster", view: makeView(makeRoster([a, b, c, d]), 2, a) },
  { says: "a later term", view: viewIn(3, a) },
])("4.2 a replica refuses to promise if its view of the contract shows $says", ({ view }) => {
  const { replica, effects } = step(
    registered(b, view, [a]),
    receive(a, makePrepare(viewIn(2, a))),
  );
  expect(findMessages(effects, "refusal", a)).toMatchObject([
    { term: 2, reason: "not-the-leader-by-my-view" },
  ]);
  expect(replica.promised).toBeNull();
});

test("4.2 a replica whose view of the contract is stale refreshes the view, and then handles the buffered message", () => {
  const waiting = step(registered(b, viewIn(1, c), [a]), receive(a, makePrepare(viewIn(2, a))));
  expect(findEffects(waiting.effects, "refresh-view")).toHaveLength(1);
  expect(findEffects(waiting.effects, "send")).toEqual([]);
  expect(waiting.replica.promised).toBeNull();
  const seen = step(waiting.replica, observeView(viewIn(2, a)));
  expect(findMessages(seen.effects, "promise", a)).toHaveLength(1);
});

test("4.2 entries of a mandate that the replica has not yet seen on the contract are buffered until it sees the mandate", () => {
  const append = makeAppend(viewIn(3, a), { entries });
  const waiting = step(registered(b, viewIn(2, c), [a]), receive(a, append));
  expect(waiting.replica.log.last.index).toBe(0);
  expect(findEffects(waiting.effects, "refresh-view")).toHaveLength(1);
  expect(step(waiting.replica, observeView(viewIn(3, a))).replica.log.last.index).toBe(2);
});

/** A normal member that promised term 5 to `a`, and then saw `view`. */
function boundTo5(view: ContractView) {
  const bound = step(registered(b, viewIn(5, a), [a, c]), receive(a, makePrepare(viewIn(5, a))));
  return step(bound.replica, observeView(view)).replica;
}

test("4.3 a replica that promised a higher term refuses a prepare message", () => {
  const { effects } = step(boundTo5(viewIn(4, c)), receive(c, makePrepare(viewIn(4, c))));
  const refusal = { kind: "refusal", term: 4, reason: "higher-term-promised", promisedTerm: 5 };
  expect(findMessages(effects, "refusal", c)).toEqual([refusal]);
  expect(findMessages(effects, "promise")).toEqual([]);
});

test("4.3 a replica that promised this term to another boot refuses a prepare message", () => {
  const { effects } = step(
    boundTo5(viewIn(5, a)),
    receive(makeBoot(0, 2), makePrepare(viewIn(5, a))),
  );
  expect(findMessages(effects, "refusal")).toMatchObject([{ reason: "other-boot-promised" }]);
  expect(findMessages(effects, "promise")).toEqual([]);
});

test("4.3 a repeated prepare message from the same boot gets the promise again", () => {
  const { effects } = step(boundTo5(viewIn(5, a)), receive(a, makePrepare(viewIn(5, a))));
  expect(findMessages(effects, "promise", a)).toHaveLength(1);
});

test("4.4 the promise is durable before the response is sent", () => {
  const { effects } = step(registered(b, viewIn(2, a), [a]), receive(a, makePrepare(viewIn(2, a))));
  const promised = { term: 2, leaderBootKey: a.bootKey };
  expect(effects).toMatchObject([
    { kind: "persist", writes: [{ kind: "promise", promised }] },
    { kind: "send", to: a, message: { kind: "promise" }, after: "durable" },
  ]);
});

const createLeaderMessages = (view: ContractView) => [
  { says: "prepare", message: makePrepare(view) },
  { says: "append", message: makeAppend(view, { entries }) },
  { says: "snapshot", message: createChunk(view) },
];

test.each(createLeaderMessages(viewIn(4, c)))(
  "4.4 after a promise, a $says of a lower term is refused",
  (row) => {
    const bound = boundTo5(viewIn(4, c));
    const { replica, effects } = step(bound, receive(c, row.message));
    expect(findMessages(effects, "refusal", c)).toMatchObject([{ reason: "higher-term-promised" }]);
    expect(replica.log).toEqual(bound.log);
    expect(replica.incomingSnapshot).toBeNull();
  },
);

test.each(createLeaderMessages(viewIn(5, a)))(
  "4.4 after a promise, a $says of another boot is refused",
  (row) => {
    const bound = boundTo5(viewIn(5, a));
    const { replica, effects } = step(bound, receive(makeBoot(0, 2), row.message));
    expect(findMessages(effects, "refusal")).toMatchObject([{ reason: "other-boot-promised" }]);
    expect(replica.log).toEqual(bound.log);
    expect(replica.incomingSnapshot).toBeNull();
  },
);

test.each([
  { says: "append", message: makeAppend(viewIn(3, a), { entries }) },
  { says: "snapshot", message: createChunk(viewIn(3, a)) },
])("4.4 accepting an $says durably records the leader's term, as a promise does", ({ message }) => {
  const { replica, effects } = step(registered(b, viewIn(3, a), [a]), receive(a, message));
  const [first, second] = findEffects(effects, "persist").flatMap(({ writes }) => writes);
  const promised = { term: 3, leaderBootKey: a.bootKey };
  expect(first).toEqual({ kind: "promise", promised });
  expect(second?.kind).toBe(message.kind === "append" ? "entries" : "install");
  const another = step(replica, receive(makeBoot(0, 2), makePrepare(viewIn(3, a))));
  expect(findMessages(another.effects, "refusal")).toMatchObject([
    { reason: "other-boot-promised" },
  ]);
});

test("4.6 a leader steps down when it follows a leader of a higher term, and rejects its pending reads", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(b, c);
  cluster.take(a, { kind: "read", tickets: [7] });
  cluster.show(viewIn(2, b));
  cluster.mend(b, c);
  cluster.take(a, receive(b, makePrepare(viewIn(2, b))));
  expect(cluster.replica(a).leadership).toBeNull();
  expect(cluster.replica(a).promised?.term).toBe(2);
  expect(findEffects(cluster.effects(a), "declined")).toEqual([{ kind: "declined", tickets: [7] }]);
  expect(findEffects(cluster.take(a, propose(1)), "declined")).toHaveLength(1);
});

test("4.6 a leader steps down when the contract names another leader, even before it promises", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.show(viewIn(2, b), a);
  expect(cluster.replica(a)).toMatchObject({ leadership: null, promised: { term: 1 } });
});
