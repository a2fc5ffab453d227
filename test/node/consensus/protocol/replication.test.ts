/** protocol.md, section 5. */
import { expect, test } from "vitest";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { hash, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, c } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  lastPosition,
  makeAck,
  makeAppend,
  makeBoot,
  makeEntries,
  makePromise,
  makeRoster,
  makeView,
  observeView,
  propose,
  receive,
  registered,
  restarted,
  stepAll,
  syncDisk,
  termStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);
const start = termStart(roster);
const entries = makeEntries([
  [1, start],
  [1, command(1)],
  [1, command(2)],
]);
const upTo = (index: number) => entries.slice(0, index);

/** A follower of A in term 1 that holds the first `count` of `entries`. */
function createFollower(count: number, committed = 0): Replica {
  const append = makeAppend(view, { entries: upTo(count), commitIndex: committed });
  return step(registered(b, view, [a, c]), receive(a, append)).replica;
}

test("5.1 a matching append gets an ack with the new match index", () => {
  const append = { previous: lastPosition(upTo(1)), entries: entries.slice(1), round: 7 };
  const { replica, effects } = step(createFollower(1), receive(a, makeAppend(view, append)));
  expect(replica.log.sharedEntries).toEqual(entries);
  const { index, hash: matchHash } = lastPosition(entries);
  expect(findMessages(effects, "ack", a)).toEqual([
    { kind: "ack", term: 1, status: "normal", matchIndex: index, matchHash, round: 7 },
  ]);
});

test("5.1 an append past the end of the log is rejected with the last index as a hint", () => {
  const append = { previous: lastPosition(entries), entries: [], round: 7 };
  const { effects } = step(createFollower(1), receive(a, makeAppend(view, append)));
  expect(findMessages(effects, "reject", a)).toEqual([
    { kind: "reject", term: 1, status: "normal", hint: 1, round: 7 },
  ]);
  expect(findMessages(effects, "ack")).toEqual([]);
});

test("5.1 log positions are matched by hash, not by index and term", () => {
  const previous = { ...lastPosition(upTo(2)), hash: hash("ab".repeat(32)) };
  const held = createFollower(2, 1);
  const { replica, effects } = step(held, receive(a, makeAppend(view, { previous })));
  expect(findMessages(effects, "reject", a)).toMatchObject([{ hint: 1 }]);
  expect(replica.log).toEqual(held.log);
});

test("5.1 the leader resends from the hint of a rejected append, and ignores an ack with a different hash", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(b, c);
  cluster.take(a, propose(1), propose(2));
  const reject = { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 } as const;
  const back = cluster.take(a, receive(b, reject));
  expect(findMessages(back, "append", b)).toMatchObject([
    { previous: { index: 1 }, entries: [{ index: 2 }, { index: 3 }] },
  ]);
  const { log } = cluster.replica(a);
  cluster.take(a, receive(b, makeAck(1, { ...log.last, hash: hash("ab".repeat(32)) })));
  expect(cluster.replica(a).commitIndex).toBe(1);
  cluster.take(a, receive(b, makeAck(1, log.last)));
  expect(cluster.replica(a).commitIndex).toBe(3);
});

test("5.2 entries are durable before the ack is sent", () => {
  const { effects } = step(registered(b, view, [a]), receive(a, makeAppend(view, { entries })));
  const writes = findEffects(effects, "persist").flatMap((persist) => persist.writes);
  expect(writes.at(-1)).toEqual({ kind: "entries", after: 0, entries });
  const ack = effects.findIndex((one) => one.kind === "send" && one.message.kind === "ack");
  expect(effects[ack]).toMatchObject({ after: "durable" });
  expect(effects.slice(ack).filter(({ kind }) => kind === "persist")).toEqual([]);
});

test("5.2 the leader sends entries before they are on its own disk, and counts itself only afterwards", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.holdDisk(a);
  cluster.cut(c);
  cluster.take(a, propose(1), propose(2));
  cluster.deliver();
  expect(cluster.replica(b).log.last.index).toBe(3);
  expect(cluster.replica(a).commitIndex).toBe(1);
  cluster.releaseDisk(a);
  expect(cluster.replica(a).commitIndex).toBe(3);
});

test("5.2 a quorum of followers commits an entry even if the leader has not written it yet", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.holdDisk(a);
  cluster.take(a, propose(1));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(2);
});

/** A leads term 2. It holds entries of term 1 that are not known to be committed. */
function startingIn2(): Replica {
  const second = makeView(roster, 2, a);
  const before = makeView(roster, 1, b);
  const append = makeAppend(before, { entries });
  const followed = stepAll(registered(a, before, [b, c]), [
    receive(b, append),
    observeView(second),
  ]).replica;
  const promise = makePromise(second, { last: lastPosition(upTo(1)) });
  return syncDisk(step(syncDisk(followed).replica, receive(b, promise)).replica).replica;
}

test("5.3 entries of an earlier term are committed only together with an entry of the leader's own term", () => {
  const leader = startingIn2();
  expect(leader.log.last).toMatchObject({ index: 4, term: 2 });
  const held = stepAll(leader, [
    receive(b, makeAck(2, lastPosition(entries))),
    receive(c, makeAck(2, lastPosition(entries))),
  ]);
  expect(held.replica.commitIndex).toBe(0);
  const own = step(held.replica, receive(b, makeAck(2, leader.log.last)));
  expect(own.replica.commitIndex).toBe(4);
  const [committed] = findEffects(own.effects, "commit");
  expect(committed?.entries).toEqual(leader.log.sharedEntries.slice(0, 4));
});

test("5.3 an index that no quorum holds is not committed", () => {
  const leader = startingIn2();
  expect(leader.commitIndex).toBe(0);
  expect(step(leader, receive(b, makeAck(2, lastPosition(upTo(2))))).replica.commitIndex).toBe(0);
});

test("5.4 the ack of a boot that is recovering does not count", () => {
  const leader = startingIn2();
  const recovering = makeAck(2, leader.log.last, { status: "recovering" });
  expect(step(leader, receive(b, recovering)).replica.commitIndex).toBe(0);
});

test("5.4 the ack of a boot whose key is not in the log does not count", () => {
  const leader = stepAll(startingIn2(), [{ kind: "connected", boot: makeBoot(1, 2) }]).replica;
  const ack = makeAck(2, leader.log.last);
  expect(step(leader, receive(makeBoot(1, 2), ack)).replica.commitIndex).toBe(0);
  expect(step(leader, receive(b, ack)).replica.commitIndex).toBe(4);
});

test("5.4 the ack of a boot that the log has replaced does not count", () => {
  const rejoin = makeEntries([[1, { kind: "rejoin", ...makeBoot(1, 2) }]], lastPosition(entries));
  const second = makeView(roster, 2, a);
  const before = makeView(roster, 1, c);
  const append = makeAppend(before, { entries: [...entries, ...rejoin] });
  const followed = stepAll(registered(a, before, [b, c]), [
    receive(c, append),
    observeView(second),
  ]).replica;
  const started = step(
    syncDisk(followed).replica,
    receive(c, makePromise(second, { last: lastPosition(entries) })),
  );
  const leader = syncDisk(started.replica).replica;
  expect(leader.leadership?.stage).toBe("starting");
  expect(step(leader, receive(b, makeAck(2, leader.log.last))).replica.commitIndex).toBe(0);
});

test("5.4 a leader counts itself towards a quorum only if its boot is valid and not recovering", () => {
  const second = makeView(roster, 2, a);
  const again = restarted(a2, { entries }, second, [b, c]);
  const promise = makePromise(second, { last: lastPosition(entries) });
  const leader = syncDisk(
    stepAll(again, [receive(b, promise), receive(c, promise)]).replica,
  ).replica;
  const one = step(leader, receive(b, makeAck(2, leader.log.last))).replica;
  expect(one.commitIndex).toBe(0);
  expect(step(one, receive(c, makeAck(2, leader.log.last))).replica.commitIndex).toBe(4);
});

test("5.6 a follower never truncates entries that the leader also has", () => {
  const { replica, effects } = step(
    createFollower(3),
    receive(a, makeAppend(view, { entries: upTo(2) })),
  );
  expect(replica.log.last).toEqual(lastPosition(entries));
  expect(findEffects(effects, "persist")).toEqual([]);
  expect(findMessages(effects, "ack")).toMatchObject([{ matchIndex: 2 }]);
});

test("5.6 a conflicting entry truncates the follower's log from its index on", () => {
  const other = makeEntries([[1, command(9)]], lastPosition(upTo(1)));
  const append = { previous: lastPosition(upTo(1)), entries: other };
  const { replica, effects } = step(createFollower(3), receive(a, makeAppend(view, append)));
  expect(replica.log.last).toEqual(lastPosition(other));
  expect(findEffects(effects, "persist")).toMatchObject([
    { writes: [{ after: 1, entries: other }] },
  ]);
});

test.each([
  { at: "behind", previous: lastPosition(upTo(1)) },
  { at: "at the beginning of", previous: origin },
])(
  "5.6 a truncation below the commit index, by an append $at the log, halts the replica",
  (append) => {
    const others: readonly Entry[] =
      append.previous.index === 0
        ? makeEntries([[1, command(9)]])
        : makeEntries([[1, command(9)]], lastPosition(upTo(1)));
    const held = createFollower(3, 2);
    const message = makeAppend(view, { previous: append.previous, entries: others });
    const { replica, effects } = step(held, receive(a, message));
    const [halt] = findEffects(effects, "halt");
    expect(halt?.reason).toBe("invariant");
    expect(halt?.detail).toContain(`index ${others[0]?.index}`);
    expect(halt?.detail).toContain("commit index 2");
    expect(replica.log).toEqual(held.log);
    expect(findEffects(effects, "persist")).toEqual([]);
  },
);

test("5.6 a follower halts if the leader's log differs at a committed index", () => {
  const previous = { ...lastPosition(upTo(2)), hash: hash("ab".repeat(32)) };
  const { effects } = step(createFollower(3, 2), receive(a, makeAppend(view, { previous })));
  expect(findEffects(effects, "halt")).toMatchObject([{ reason: "invariant" }]);
});

test("5.6 the entry right after the commit index may still be truncated", () => {
  const other = makeEntries([[1, command(9)]], lastPosition(upTo(2)));
  const append = { previous: lastPosition(upTo(2)), entries: other };
  const { replica, effects } = step(createFollower(3, 2), receive(a, makeAppend(view, append)));
  expect(findEffects(effects, "halt")).toEqual([]);
  expect(replica.log.last).toEqual(lastPosition(other));
});

test("5.7 batches are pipelined up to a limit, and the rest is sent after the next ack", () => {
  const cluster = createServingCluster([a, b, c], { batchesInFlightMax: 2 });
  const sent = [1, 2, 3, 4].flatMap((byte) =>
    findMessages(cluster.take(a, propose(byte)), "append", b).map((message) =>
      message.entries.map(({ index }) => index),
    ),
  );
  expect(sent).toEqual([[2], [3]]);
  const second = cluster.replica(a).log.sharedEntries[1];
  const acked = cluster.take(a, receive(b, makeAck(1, lastPosition(second ? [second] : []))));
  const [batch] = findMessages(acked, "append", b).filter(({ entries: some }) => some.length > 0);
  expect(batch?.entries.map(({ index }) => index)).toEqual([4, 5]);
});

test("5.9 followers learn at once that the last entry is committed, and of earlier commits with the next append", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1), propose(2));
  cluster.forget();
  cluster.deliver();
  // No time has passed, so there was no heartbeat.
  expect([a, b, c].map((each) => cluster.replica(each).commitIndex)).toEqual([3, 3, 3]);
  const appends = findMessages(cluster.effects(a), "append", b);
  expect(appends.map(({ entries: some, commitIndex }) => [some.length, commitIndex])).toEqual([
    [0, 3],
  ]);
});

test("5.9 the leader's response to a write commits that entry, and no other of its index", () => {
  const view = makeView(makeRoster([a, b, c]), 1, a);
  const entries = makeEntries([
    [1, termStart(view.roster)],
    [1, command(1)],
    [1, command(2)],
  ]);
  const { replica } = step(registered(b, view, [a, c]), receive(a, makeAppend(view, { entries })));
  const commit = (follower: Replica, index: number, inTerm: number) =>
    step(follower, { kind: "write-committed", index, term: term(inTerm) }).replica.commitIndex;
  expect(commit(replica, 2, 1)).toBe(2);
  expect([commit(replica, 2, 2), commit(replica, 4, 1)]).toEqual([0, 0]);
  expect(commit({ ...replica, status: "recovering" }, 2, 1)).toBe(0);
});
