/** protocol.md, 4.8, 4.11, 4.12 and 4.16: whose promises a leader needs, and when it serves. */
import { expect, test } from "vitest";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin, type Position } from "../../../../node/src/consensus/state/log.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c } from "../boots.ts";
import {
  ackOf,
  appendOf,
  chain,
  hear,
  lastOf,
  messagesOf,
  ofKind,
  promiseOf,
  propose,
  registered,
  restarted,
  rosterOfBoots,
  see,
  synced,
  takeAll,
  termStart,
  tick,
  viewOf,
} from "../support.ts";

const three = rosterOfBoots([a, b, c]);

const holds = (entries: readonly Entry[]): { last: Position } => ({ last: lastOf(entries) });
const bodiesOf = ({ log }: Replica) => log.shared.slice(0, log.last.index).map(({ body }) => body);

test("4.8 promises from a quorum are enough, including the leader's own", () => {
  const view = viewOf(three, 1, a);
  const own = synced(registered(a, view, [b, c])).replica;
  expect(own.leadership?.stage).toBe("gathering");
  const two = step(own, hear(b, promiseOf(view))).replica;
  expect(two.leadership?.stage).toBe("starting");
  expect(bodiesOf(two)).toEqual([termStart([a, b, c])]);
});

test("4.8 the leader's own promise counts only once it is durable", () => {
  const view = viewOf(three, 1, a);
  const two = step(registered(a, view, [b, c]), hear(b, promiseOf(view))).replica;
  expect(two.leadership?.stage).toBe("gathering");
  expect(synced(two).replica.leadership?.stage).toBe("starting");
});

test("4.8 a recovering leader's own promise does not count", () => {
  const view = viewOf(three, 2, a);
  const log = chain([[1, termStart([a, b, c])]]);
  const own = synced(restarted(a2, { entries: log }, view, [b, c])).replica;
  const one = step(own, hear(b, promiseOf(view, holds(log)))).replica;
  expect(one.leadership?.stage).toBe("gathering");
  const two = step(one, hear(c, promiseOf(view, holds(log)))).replica;
  expect(two.leadership?.stage).toBe("starting");
});

test("4.8 a promise from a recovering replica does not count", () => {
  const view = viewOf(three, 1, a);
  const own = synced(registered(a, view, [b, c])).replica;
  const told = step(own, hear(b, promiseOf(view, { status: "recovering" }))).replica;
  expect(told.leadership?.stage).toBe("gathering");
});

test("4.8 a promise of another term does not count", () => {
  const view = viewOf(three, 2, a);
  const own = synced(registered(a, view, [b, c])).replica;
  const told = takeAll(own, [
    hear(b, promiseOf(view, { term: term(1) })),
    hear(c, promiseOf(view, { term: term(3) })),
  ]);
  expect(told.replica.leadership?.stage).toBe("gathering");
});

test.each([3, 4])(
  "4.11 a leader that finds a log whose last term is %i replaces its term 3 with a later one",
  (inTerm) => {
    const view = viewOf(three, 3, a);
    const over = { index: 1, term: term(inTerm), hash: noHash };
    const own = synced(registered(a, view, [b, c])).replica;
    const told = step(own, hear(b, promiseOf(view, { last: over })));
    expect(told.replica.leadership).toMatchObject({ term: 3, stage: "gathering" });
    expect(ofKind(told.effects, "send")).toEqual([]);
    expect(told.replica.log.last).toEqual(origin);
    const { effects } = step(told.replica, tick(100));
    expect(messagesOf(effects, "prepare", b)).toMatchObject([{ term: inTerm + 1, mandate: 3 }]);
  },
);

const begun = chain([[1, termStart([a, b, c])]]);
const rejoined = [...begun, ...chain([[1, { kind: "rejoin", ...b2 }]], lastOf(begun))];
const view2 = viewOf(three, 2, a);

test("4.12 a promise of a boot that the greatest log has replaced does not count", () => {
  const word = appendOf(viewOf(three, 1, c), { entries: rejoined });
  const followed = takeAll(registered(a, viewOf(three, 1, c), [b, c]), [hear(c, word), see(view2)]);
  const own = synced(followed.replica).replica;
  const stale = step(own, hear(b, promiseOf(view2, holds(begun)))).replica;
  expect(stale.leadership?.stage).toBe("gathering");
  const rejoins = hear(b2, promiseOf(view2, { ...holds(rejoined), commitIndex: 2 }));
  const valid = step(stale, rejoins).replica;
  expect(valid.leadership?.stage).toBe("starting");
});

test("4.16 a leader serves no requests until its term-start is committed", () => {
  const view = viewOf(three, 1, a);
  const own = synced(registered(a, view, [b, c])).replica;
  const starting = synced(step(own, hear(b, promiseOf(view))).replica).replica;
  const asked = takeAll(starting, [propose(1)]);
  expect(asked.effects).toMatchObject([{ kind: "declined" }]);
  expect(asked.replica.log.last.index).toBe(1);
  expect(step(starting, { kind: "read", tickets: [1] }).effects).toMatchObject([
    { kind: "declined" },
  ]);

  const active = step(starting, hear(b, ackOf(1, starting.log.last)));
  expect(active.replica.leadership?.stage).toBe("active");
  expect(messagesOf(active.effects, "append", c).at(-1)).toMatchObject({ active: true });
  expect(ofKind(step(active.replica, propose(1)).effects, "appended")).toHaveLength(1);
});
