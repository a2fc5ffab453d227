/** protocol.md, 4.9, 4.10 and 4.13: which log a leader adopts, and when. */
import { expect, test } from "vitest";
import type { Send } from "../../../../node/src/consensus/effect.ts";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { origin, type Position } from "../../../../node/src/consensus/state/log.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c, d, e } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  lastPosition,
  makeAppend,
  makeEntries,
  makePrepare,
  makePromise,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  restarted,
  stepAll,
  syncDisk,
  termStart,
  tick,
} from "../support.ts";

const three = makeRoster([a, b, c]);
const five = makeRoster([a, b, c, d, e]);

const withLog = (entries: readonly Entry[]): { last: Position } => ({
  last: lastPosition(entries),
});

const first = makeEntries([[1, termStart([a, b, c, d, e])]]);
/** All entries are of term 1. It is longer than `later`. */
const longer = [
  ...first,
  ...makeEntries(
    [
      [1, command(1)],
      [1, command(2)],
      [1, command(3)],
    ],
    lastPosition(first),
  ),
];
/** Begins like the others, but has entries of term 2. */
const later = [
  ...first,
  ...makeEntries(
    [
      [2, termStart([a, b, c, d, e])],
      [2, command(4)],
    ],
    lastPosition(first),
  ),
];
const view3 = makeView(five, 3, a);

/** A leads term 3 of five members. It holds `longer` except for the last entry; one entry is committed. */
function gatheringIn3(): Replica {
  const [before, second] = [makeView(five, 1, b), makeView(five, 2, c)];
  const append = makeAppend(before, { entries: longer.slice(0, 3), commitIndex: 1 });
  const followed = stepAll(registered(a, before, [b, c, d, e]), [
    receive(b, append),
    observeView(second),
    receive(c, makePrepare(second)),
    observeView(view3),
  ]);
  return syncDisk(followed.replica).replica;
}

const getMessageKind = ({ message }: Send) => message.kind;
const fetched = (after: readonly Entry[], ...entries: readonly Entry[]) =>
  ({ kind: "fetched", term: term(3), after: lastPosition(after), entries }) as const;

test("4.9 a log with a later last term is more up to date than a longer log with an earlier last term", () => {
  const { effects } = stepAll(gatheringIn3(), [
    receive(b, makePromise(view3, withLog(longer))),
    receive(c, makePromise(view3, withLog(later))),
  ]);
  const [sent] = findEffects(effects, "send").filter(({ message }) => message.kind === "fetch");
  expect(sent?.to).toEqual(c);
});

test("4.9 the longer of two logs with the same last term is more up to date", () => {
  const { effects } = stepAll(gatheringIn3(), [
    receive(c, makePromise(view3, withLog(longer.slice(0, 2)))),
    receive(b, makePromise(view3, withLog(longer))),
  ]);
  expect(findMessages(effects, "fetch", b)).toHaveLength(1);
});

test("4.9 a new leader fetches entries from its own commit index on, and stores them separately from its own log", () => {
  const afterPromises = stepAll(gatheringIn3(), [
    receive(b, makePromise(view3, withLog(longer))),
    receive(c, makePromise(view3, withLog(later))),
  ]);
  expect(findMessages(afterPromises.effects, "fetch", c)).toEqual([
    { kind: "fetch", term: 3, after: lastPosition(first) },
  ]);
  const half = step(afterPromises.replica, receive(c, fetched(first, ...later.slice(1, 2))));
  expect(findMessages(half.effects, "fetch", c)).toMatchObject([
    { after: lastPosition(later.slice(0, 2)) },
  ]);
  expect(half.replica.log.last).toEqual(lastPosition(longer.slice(0, 3)));

  const all = step(half.replica, receive(c, fetched(later.slice(0, 2), ...later.slice(2))));
  expect(all.replica.leadership?.stage).toBe("starting");
  expect(all.replica.log.sharedEntries.slice(0, 3)).toEqual(later);
});

test("4.9 a new leader retries a fetch from a later index if the other member has compacted the requested entries", () => {
  const afterPromises = stepAll(gatheringIn3(), [
    receive(b, makePromise(view3, { ...withLog(longer), commitIndex: 3 })),
    receive(c, makePromise(view3, withLog(first))),
  ]).replica;
  const failed = step(afterPromises, receive(b, { kind: "fetch-failed", term: term(3) }));
  expect(findMessages(failed.effects, "fetch", b)).toMatchObject([
    { after: lastPosition(longer.slice(0, 3)) },
  ]);
  const all = step(failed.replica, receive(b, fetched(longer.slice(0, 3), ...longer.slice(3))));
  expect(all.replica.leadership?.stage).toBe("starting");
  expect(all.replica.log.sharedEntries.slice(0, 4)).toEqual(longer);

  const again = step(failed.replica, receive(b, { kind: "fetch-failed", term: term(3) })).replica;
  expect(again.leadership).toMatchObject({
    stage: "gathering",
    excludedLogs: new Map([[b.bootKey, 0]]),
  });
});

test("4.9 a new leader fetches nothing when its own log is the most up to date", () => {
  const { replica, effects } = stepAll(gatheringIn3(), [
    receive(b, makePromise(view3, withLog(first))),
    receive(c, makePromise(view3, withLog(longer.slice(0, 2)))),
  ]);
  expect(findMessages(effects, "fetch")).toEqual([]);
  expect(replica.log.sharedEntries.slice(0, 3)).toEqual(longer.slice(0, 3));
  expect(replica.leadership?.stage).toBe("starting");
});

/** A has the promises of itself, B and C, and asks C for the greatest log. */
const fetching = () =>
  stepAll(gatheringIn3(), [
    receive(b, makePromise(view3, withLog(longer.slice(0, 2)))),
    receive(c, makePromise(view3, withLog(later))),
  ]).replica;

test.each([
  {
    when: "the member no longer has it",
    input: receive(c, { kind: "fetch-failed", term: term(3) }),
  },
  { when: "the member is unreachable", input: { kind: "disconnected", boot: c } as const },
  { when: "the member does not respond", input: tick(1_001) },
  {
    when: "the member sends a different log",
    input: receive(c, fetched(first, ...longer.slice(1, 3))),
  },
])("4.10 a new leader rejects a member's log when $when", ({ input }) => {
  const failed = step(fetching(), input).replica;
  expect(failed.leadership?.stage).toBe("gathering");
  const enough = step(failed, receive(d, makePromise(view3, withLog(first)))).replica;
  expect(enough.leadership?.stage).toBe("starting");
  expect(enough.log.sharedEntries.slice(0, 3)).toEqual(longer.slice(0, 3));
});

test("4.10 the promise of a member whose log was rejected no longer counts towards a quorum", () => {
  const failed = step(fetching(), receive(c, { kind: "fetch-failed", term: term(3) })).replica;
  const again = step(failed, receive(c, makePromise(view3, withLog(later)))).replica;
  expect(again.leadership?.stage).toBe("gathering");
  expect(again.log.last).toEqual(lastPosition(longer.slice(0, 3)));
});

test("4.10 fetching a rejected log is retried after four times SUSPECT_AFTER_MS", () => {
  const failed = step(fetching(), { kind: "disconnected", boot: c }).replica;
  expect(
    findEffects(stepAll(failed, [tick(3_900)]).effects, "send").map(getMessageKind),
  ).not.toContain("fetch");
  const again = stepAll(failed, [tick(3_900), tick(4_000)]);
  expect(findMessages(again.effects, "fetch", c)).toHaveLength(1);
});

const initialLog = makeEntries([[1, termStart([a, b, c])]]);
const rejoined = [
  ...initialLog,
  ...makeEntries([[1, { kind: "rejoin", ...b2 }]], lastPosition(initialLog)),
];
const view2 = makeView(three, 2, a);

test("4.13 a new leader does not truncate its own log until the promises are known to come from valid boots", () => {
  const own = [...rejoined, ...makeEntries([[1, command(9)]], lastPosition(rejoined))];
  const leader = restarted(a2, { entries: own }, view2, [b, c, b2]);
  const stale = stepAll(leader, [
    receive(b, makePromise(view2, withLog(initialLog))),
    receive(c, makePromise(view2, withLog(rejoined))),
  ]);
  expect(stale.replica.log.last).toEqual(lastPosition(own));
  expect(findEffects(stale.effects, "persist")).toEqual([]);

  const valid = step(
    stale.replica,
    receive(b2, makePromise(view2, { ...withLog(rejoined), commitIndex: 2 })),
  );
  expect(valid.replica.leadership?.stage).toBe("starting");
  expect(findEffects(valid.effects, "persist").flatMap(({ writes }) => writes)).toMatchObject([
    { kind: "entries", after: 2, entries: [] },
    { kind: "entries", after: 2, entries: [{ body: { kind: "term-start" } }] },
  ]);
});

test("4.13 a new leader does not append fetched entries until the promises are known to come from valid boots", () => {
  const own = [...initialLog, ...makeEntries([[1, command(9)]], lastPosition(initialLog))];
  const leader = restarted(a2, { entries: own }, view2, [b, c, b2]);
  const more = [...rejoined, ...makeEntries([[1, command(8)]], lastPosition(rejoined))];
  const stale = stepAll(leader, [
    receive(b, makePromise(view2, withLog(initialLog))),
    receive(c, makePromise(view2, withLog(more))),
    receive(c, { kind: "fetched", term: term(2), after: origin, entries: more }),
  ]);
  expect(stale.replica.log.last).toEqual(lastPosition(own));
  const valid = step(
    stale.replica,
    receive(b2, makePromise(view2, { ...withLog(rejoined), commitIndex: 2 })),
  ).replica;
  expect(valid.log.sharedEntries.slice(0, 3)).toEqual(more);
});

test("4.13 fetched entries replace the leader's own entries from the first conflicting index on", () => {
  const { replica, effects } = step(fetching(), receive(c, fetched(first, ...later.slice(1))));
  const [write] = findEffects(effects, "persist").flatMap(({ writes }) => writes);
  expect(write).toEqual({ kind: "entries", after: 1, entries: later.slice(1) });
  expect(replica.log.sharedEntries.slice(0, 3)).toEqual(later);

  const same = [
    ...longer.slice(0, 3),
    ...makeEntries([[1, command(7)]], lastPosition(longer.slice(0, 3))),
  ];
  const extended = stepAll(gatheringIn3(), [
    receive(b, makePromise(view3, withLog(same))),
    receive(c, makePromise(view3, withLog(first))),
    receive(b, fetched(first, ...same.slice(1))),
  ]);
  const [added] = findEffects(extended.effects, "persist").flatMap(({ writes }) => writes);
  expect(added).toEqual({ kind: "entries", after: 3, entries: same.slice(3) });
});
