/** protocol.md, 4.14 and 4.15: the rosters of which a leader needs a quorum. */
import { expect, test } from "vitest";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d, e } from "../boots.ts";
import {
  lastPosition,
  makeAck,
  makeAppend,
  makeEntries,
  makePromise,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  stepAll,
  syncDisk,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";

const log = makeEntries([
  [1, termStart([a, b, c])],
  [2, termStart([c, d, e])],
]);
const [before, after] = [makeRoster([a, b, c]), makeRoster([c, d, e])];
/** Promises of boots that hold only the term-start of A, B, C, or also that of C, D, E. */
const [short, long] = [{ last: lastPosition(log.slice(0, 1)) }, { last: lastPosition(log) }];

/** `self` is about to lead `view`. It holds `held` entries, and knows that `committed` of them are committed. */
function gathering(self: Boot, view: ReturnType<typeof makeView>, held: number, committed: number) {
  const others = [a, b, c, d, e].filter((one) => one !== self);
  const leader = self === a ? c : held === 2 ? d : a;
  const earlier = makeView(held === 2 ? after : before, held, leader, before);
  const append = makeAppend(earlier, { entries: log.slice(0, held), commitIndex: committed });
  const followed = step(registered(self, earlier, others), receive(leader, append)).replica;
  const promised = { term: term(view.mandate - 1), leaderBootKey: leader.bootKey };
  return syncDisk(step({ ...followed, promised }, observeView(view)).replica).replica;
}

const getStage = (replica: ReturnType<typeof gathering>) => replica.leadership?.stage;

test("4.14 a new leader also needs promises from a quorum of the last committed roster", () => {
  const view = makeView(after, 2, c, before);
  const all = stepAll(gathering(c, view, 1, 1), [
    receive(d, makePromise(view, short)),
    receive(e, makePromise(view, short)),
  ]).replica;
  expect(getStage(all)).toBe("gathering");
  expect(getStage(step(all, receive(b, makePromise(view, short))).replica)).toBe("starting");
});

test("4.14 a term-start entry also needs acks from a quorum of the last committed roster", () => {
  const view = makeView(after, 2, c, before);
  const started = stepAll(gathering(c, view, 1, 1), [
    receive(d, makePromise(view, short)),
    receive(b, makePromise(view, short)),
  ]).replica;
  const at = started.log.last;
  expect(at.index).toBe(2);
  const all = stepAll(syncDisk(started).replica, [
    receive(d, makeAck(2, at)),
    receive(e, makeAck(2, at)),
  ]);
  expect(all.replica.commitIndex).toBe(1);
  const both = step(all.replica, receive(b, makeAck(2, at))).replica;
  expect(both.commitIndex).toBe(2);
  expect(getStage(both)).toBe("active");
});

test("4.14 a new leader needs a quorum of the new roster as well as of the old roster", () => {
  const view = makeView(after, 2, c, before);
  const old = stepAll(gathering(c, view, 1, 1), [
    receive(a, makePromise(view, short)),
    receive(b, makePromise(view, short)),
  ]).replica;
  expect(getStage(old)).toBe("gathering");
  const started = step(old, receive(d, makePromise(view, short))).replica;
  const at = started.log.last;
  const acked = stepAll(syncDisk(started).replica, [
    receive(a, makeAck(2, at)),
    receive(b, makeAck(2, at)),
  ]);
  expect(acked.replica.commitIndex).toBe(1);
  expect(step(acked.replica, receive(e, makeAck(2, at))).replica.commitIndex).toBe(2);
});

test("4.14 a later roster in the adopted log needs a quorum, even if it is not known to be committed", () => {
  const view = makeView(before, 3, a);
  const old = stepAll(gathering(a, view, 2, 1), [
    receive(b, makePromise(view, short)),
    receive(c, makePromise(view, short)),
  ]).replica;
  expect(getStage(old)).toBe("gathering");
  const started = step(old, receive(d, makePromise(view, short))).replica;
  expect(getStage(started)).toBe("starting");
  const at = started.log.last;
  const acked = stepAll(syncDisk(started).replica, [
    receive(b, makeAck(3, at)),
    receive(c, makeAck(3, at)),
  ]);
  expect(acked.replica.commitIndex).toBe(1);
  expect(step(acked.replica, receive(d, makeAck(3, at))).replica.commitIndex).toBe(3);
});

test("4.14 a new leader needs a quorum of a roster that it finds in a fetched log", () => {
  const view = makeView(before, 3, a);
  const enough = stepAll(gathering(a, view, 1, 1), [
    receive(c, makePromise(view, long)),
    receive(c, { kind: "fetched", term: term(3), after: short.last, entries: log.slice(1) }),
  ]).replica;
  expect(getStage(enough)).toBe("gathering");
  expect(getStage(step(enough, receive(d, makePromise(view, short))).replica)).toBe("starting");
});

test("4.14 a new leader needs no quorum of a roster that a committed term-start entry has replaced", () => {
  const view = makeView(after, 3, c, before);
  const known = step(gathering(c, view, 2, 2), receive(d, makePromise(view, long))).replica;
  expect(getStage(known)).toBe("starting");
  const unaware = gathering(c, view, 2, 1);
  expect(getStage(step(unaware, receive(d, makePromise(view, long))).replica)).toBe("gathering");
  const promiseWithCommit = makePromise(view, { ...long, commitIndex: 2 });
  expect(getStage(step(unaware, receive(d, promiseWithCommit)).replica)).toBe("starting");
});

test("4.14 an active leader needs only a quorum of its own roster", () => {
  const view = makeView(after, 2, c, before);
  const started = stepAll(gathering(c, view, 1, 1), [
    receive(d, makePromise(view, short)),
    receive(b, makePromise(view, short)),
  ]).replica;
  const at = started.log.last;
  const active = stepAll(syncDisk(started).replica, [
    receive(d, makeAck(2, at)),
    receive(b, makeAck(2, at)),
  ]);
  const proposed = step(active.replica, {
    kind: "propose",
    wallMs: 0,
    commands: [{ ticket: 1, payload: Uint8Array.of(1) }],
  }).replica;
  const next = proposed.log.last;
  const held = stepAll(syncDisk(proposed).replica, [receive(d, makeAck(2, next))]).replica;
  expect(held.commitIndex).toBe(next.index);
});

/** All members promise, and none holds an entry. */
function gatherEmptyPromises(view: ReturnType<typeof makeView>) {
  const own = syncDisk(registered(a, view, [b, c])).replica;
  return stepAll(own, [receive(b, makePromise(view)), receive(c, makePromise(view))]).replica;
}

test("4.15 an empty log is adopted for a roster of the genesis size", () => {
  const view = makeView(before, 1, a);
  expect(getStage(gatherEmptyPromises(view))).toBe("starting");
});

test.each([2, 4])(
  "4.15 an empty log is not adopted by three members if the genesis had %i",
  (genesisSize) => {
    const held = gatherEmptyPromises({ ...makeView(before, 1, a), genesisSize });
    expect(getStage(held)).toBe("gathering");
    expect(held.log.last.index).toBe(0);
  },
);

test("4.15 an empty log is not adopted for a genesis that the chain may revert", () => {
  const early = { ...makeView(before, 1, a), confirmed: false };
  const held = gatherEmptyPromises(early);
  expect(getStage(held)).toBe("gathering");
  expect(getStage(stepAll(held, [tick(1_000)]).replica)).toBe("gathering");
  expect(getStage(step(held, observeView({ ...early, confirmed: true })).replica)).toBe("starting");
});

test.each([
  { of: "as many members as the genesis had", genesisSize: 3, stage: "starting" },
  { of: "another number of members", genesisSize: 4, stage: "gathering" },
])(
  "4.15 if all logs are empty, the leader of a cold start of $of is in the stage $stage",
  ({ genesisSize, stage }) => {
    const cold = withColdStart({ ...makeView(before, 4, a), beginnings: [] }, before, 5);
    expect(getStage(gatherEmptyPromises({ ...cold, genesisSize }))).toBe(stage);
  },
);
