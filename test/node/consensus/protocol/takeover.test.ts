/** protocol.md, 4.8, 4.11, 4.12 and 4.16: whose promises a leader needs, and when it serves. */
import { expect, test } from "vitest";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin, type Position } from "../../../../node/src/consensus/state/log.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c } from "../boots.ts";
import {
  findEffects,
  findMessages,
  lastPosition,
  makeAck,
  makeAppend,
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
  tick,
} from "../support.ts";

const three = makeRoster([a, b, c]);

const withLog = (entries: readonly Entry[]): { last: Position } => ({
  last: lastPosition(entries),
});
const getBodies = ({ log }: Replica) =>
  log.sharedEntries.slice(0, log.last.index).map(({ body }) => body);

test("4.8 a new leader needs promises (Raft's votes) from a quorum, including its own", () => {
  const view = makeView(three, 1, a);
  const own = syncDisk(registered(a, view, [b, c])).replica;
  expect(own.leadership?.stage).toBe("gathering");
  const two = step(own, receive(b, makePromise(view))).replica;
  expect(two.leadership?.stage).toBe("starting");
  expect(getBodies(two)).toEqual([termStart([a, b, c])]);
});

test("4.8 the leader's own promise counts only once it is durable", () => {
  const view = makeView(three, 1, a);
  const two = step(registered(a, view, [b, c]), receive(b, makePromise(view))).replica;
  expect(two.leadership?.stage).toBe("gathering");
  expect(syncDisk(two).replica.leadership?.stage).toBe("starting");
});

test("4.8 a recovering leader's own promise does not count", () => {
  const view = makeView(three, 2, a);
  const log = makeEntries([[1, termStart([a, b, c])]]);
  const own = syncDisk(restarted(a2, { entries: log }, view, [b, c])).replica;
  const one = step(own, receive(b, makePromise(view, withLog(log)))).replica;
  expect(one.leadership?.stage).toBe("gathering");
  const two = step(one, receive(c, makePromise(view, withLog(log)))).replica;
  expect(two.leadership?.stage).toBe("starting");
});

test("4.8 a promise from a recovering replica does not count", () => {
  const view = makeView(three, 1, a);
  const own = syncDisk(registered(a, view, [b, c])).replica;
  const updated = step(own, receive(b, makePromise(view, { status: "recovering" }))).replica;
  expect(updated.leadership?.stage).toBe("gathering");
});

test("4.8 a promise of another term does not count", () => {
  const view = makeView(three, 2, a);
  const own = syncDisk(registered(a, view, [b, c])).replica;
  const updated = stepAll(own, [
    receive(b, makePromise(view, { term: term(1) })),
    receive(c, makePromise(view, { term: term(3) })),
  ]);
  expect(updated.replica.leadership?.stage).toBe("gathering");
});

test.each([3, 4])(
  "4.11 a leader that finds a log whose last term is %i replaces its term 3 with a later one",
  (inTerm) => {
    const view = makeView(three, 3, a);
    const over = { index: 1, term: term(inTerm), hash: noHash };
    const own = syncDisk(registered(a, view, [b, c])).replica;
    const updated = step(own, receive(b, makePromise(view, { last: over })));
    expect(updated.replica.leadership).toMatchObject({ term: 3, stage: "gathering" });
    expect(findEffects(updated.effects, "send")).toEqual([]);
    expect(updated.replica.log.last).toEqual(origin);
    const { effects } = step(updated.replica, tick(100));
    expect(findMessages(effects, "prepare", b)).toMatchObject([{ term: inTerm + 1, mandate: 3 }]);
  },
);

const initialLog = makeEntries([[1, termStart([a, b, c])]]);
const rejoined = [
  ...initialLog,
  ...makeEntries([[1, { kind: "rejoin", ...b2 }]], lastPosition(initialLog)),
];
const view2 = makeView(three, 2, a);

test("4.12 the promise of a boot that the most up-to-date log has replaced does not count", () => {
  const append = makeAppend(makeView(three, 1, c), { entries: rejoined });
  const followed = stepAll(registered(a, makeView(three, 1, c), [b, c]), [
    receive(c, append),
    observeView(view2),
  ]);
  const own = syncDisk(followed.replica).replica;
  const stale = step(own, receive(b, makePromise(view2, withLog(initialLog)))).replica;
  expect(stale.leadership?.stage).toBe("gathering");
  const rejoins = receive(b2, makePromise(view2, { ...withLog(rejoined), commitIndex: 2 }));
  const valid = step(stale, rejoins).replica;
  expect(valid.leadership?.stage).toBe("starting");
});

test("4.16 a leader serves no requests until its term-start is committed", () => {
  const view = makeView(three, 1, a);
  const own = syncDisk(registered(a, view, [b, c])).replica;
  const starting = syncDisk(step(own, receive(b, makePromise(view))).replica).replica;
  const proposed = stepAll(starting, [propose(1)]);
  expect(proposed.effects).toMatchObject([{ kind: "declined" }]);
  expect(proposed.replica.log.last.index).toBe(1);
  expect(step(starting, { kind: "read", tickets: [1] }).effects).toMatchObject([
    { kind: "declined" },
  ]);

  const active = step(starting, receive(b, makeAck(1, starting.log.last)));
  expect(active.replica.leadership?.stage).toBe("active");
  expect(findMessages(active.effects, "append", c).at(-1)).toMatchObject({ active: true });
  expect(findEffects(step(active.replica, propose(1)).effects, "appended")).toHaveLength(1);
});
