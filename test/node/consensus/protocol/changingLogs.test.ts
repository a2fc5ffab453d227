/** protocol.md, 17.5 to 17.8: a boot that hosts lead from one log to another. */
import { expect, test } from "vitest";
import type { PromiseMessage } from "../../../../node/src/consensus/message.ts";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c2 } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  lastPosition,
  makeAppend,
  makePrepare,
  makePromise,
  observeView,
  receive,
  restarted,
  stepAll,
  syncDisk,
  termStart,
} from "../support.ts";
import {
  addCheckpoint,
  cold,
  coldBeginning,
  coldTermStart,
  createFollower,
  extendLog,
  genesis,
  log,
  makeSnapshot,
  view,
} from "./forkedLogs.ts";

const coldLog = extendLog(log, [3, coldTermStart], [3, command(3)]);

/** The cold start's leader has committed its whole log, and sends these entries of it. */
function followColdStart(follower: Replica, entries: readonly Entry[]) {
  const append = makeAppend(cold, {
    term: term(3),
    beginning: coldBeginning,
    entries,
    commitIndex: 5,
  });
  return stepAll(follower, [observeView(cold), receive(a2, append)]);
}

/** B is named leader, and C2 promises. @returns the stage that B reaches */
function takeOver(follower: Replica, changes: Partial<PromiseMessage>) {
  const named = { ...cold, mandate: mandate(4), leader: b.member };
  const { replica } = syncDisk(step(follower, observeView(named)).replica);
  const promise = makePromise(named, { term: replica.promised?.term ?? term(0), ...changes });
  return step(replica, receive(c2, promise)).replica.leadership?.stage;
}

test("17.5 a boot that has cut acknowledged entries for another log promises nothing until it has caught up", () => {
  const acknowledged = extendLog(log.slice(0, 1), [2, termStart(view.roster)], [2, command(9)]);
  const { replica } = followColdStart(createFollower(acknowledged), log);
  const later = { ...cold, mandate: mandate(4) };
  const { effects } = stepAll(replica, [observeView(later), receive(a, makePrepare(later))]);
  expect(findMessages(effects, "refusal")).toMatchObject([{ reason: "recovering" }]);
  expect(followColdStart(replica, coldLog).replica.status).toBe("normal");
});

test("17.5 a promise does not count if its log is greater than the one that supersedes it", () => {
  const { replica } = followColdStart(createFollower(), coldLog);
  const last = lastPosition(log);
  expect(takeOver(replica, { last })).toBe("starting");
  expect(takeOver(replica, { last: { ...last, term: term(3), index: 9 } })).toBe("gathering");
});

test("17.6 a follower commits nothing before it has matched the leader's cold term-start", () => {
  const { replica } = followColdStart(createFollower(), log);
  expect(replica.commitIndex).toBe(1);
  expect(followColdStart(replica, coldLog).replica.commitIndex).toBe(5);
  const holder = restarted(b2, { entries: coldLog }, cold);
  expect(followColdStart(holder, log).replica.commitIndex).toBe(0);
});

test("17.6 the commit index of another log does not prove that a rejoin is committed", () => {
  const entries = extendLog(log, [1, { kind: "rejoin", ...c2 }]);
  const promised = { last: lastPosition(entries), commitIndex: entries.length };
  const follower = createFollower(entries);
  expect(takeOver(follower, { ...promised, beginning: genesis })).toBe("starting");
  expect(takeOver(follower, { ...promised, beginning: coldBeginning })).toBe("gathering");
});

test("17.6 the response to a forwarded write commits nothing in a later term", () => {
  const response = { kind: "write-committed", index: 3, term: term(1) } as const;
  const follower = createFollower();
  expect(step(follower, response).replica.commitIndex).toBe(3);
  expect(step(followColdStart(follower, log).replica, response).replica.commitIndex).toBe(1);
});

test("17.7 no snapshot ends in entries that only a cold start has committed", () => {
  const { replica } = followColdStart(createFollower(), coldLog);
  const isTaken = (index: number) =>
    step(replica, { kind: "state-captured", index, state: new Uint8Array() }).replica.snapshot !==
    null;
  expect([1, 2, 3, 4, 5].filter(isTaken)).toEqual([1, 4, 5]);
});

test("17.7 a checkpoint from before a cold start is not signed under its name", () => {
  const entries = extendLog(addCheckpoint(log, coldBeginning), [3, coldTermStart]);
  const { replica, effects } = followColdStart(createFollower(), entries);
  expect(replica.commitIndex).toBe(5);
  expect(findEffects(effects, "sign-checkpoint")).toEqual([]);
});

test("17.8 a follower appends no entries of another log to its snapshot", () => {
  const follow = (compacted: readonly Entry[]) =>
    followColdStart(restarted(b2, { snapshot: makeSnapshot(compacted) }, cold), coldLog);
  expect(follow(log).replica.log.last.index).toBe(5);
  const { replica, effects } = follow(extendLog(log.slice(0, 2), [1, command(9)]));
  expect(findEffects(effects, "halt")).toMatchObject([{ reason: "invariant" }]);
  expect(replica.log.last.index).toBe(3);
});
