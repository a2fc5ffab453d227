/** Each case takes a real step, which passes the assertions, and changes it as a bug would. */
import { expect, test } from "vitest";
import { assertStep } from "../../../node/src/consensus/assertions/assertStep.ts";
import type { Invariant } from "../../../node/src/consensus/assertions/brokenInvariant.ts";
import type { Effect, Write } from "../../../node/src/consensus/effect.ts";
import type { Input } from "../../../node/src/consensus/input.ts";
import type { Append } from "../../../node/src/consensus/message.ts";
import { noHash, term } from "../../../node/src/consensus/state/ids.ts";
import { append, compact, truncate } from "../../../node/src/consensus/state/log.ts";
import { asLeader, type Leading, type Replica } from "../../../node/src/consensus/state/replica.ts";
import { step } from "../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c, d } from "./boots.ts";
import { createServingCluster } from "./protocol/cluster.ts";
import {
  command,
  makeAck,
  makeAppend,
  makeEntries,
  makePrepare,
  makePromise,
  makeRoster,
  makeView,
  propose,
  receive,
  registered,
  restarted,
  syncDisk,
  tick,
} from "./support.ts";

type Case = ReturnType<typeof take>;

function take(before: Replica, input: Input) {
  return { before, input, ...step(before, input) };
}

function withReplica(taken: Case, changes: Partial<Replica>): Case {
  return { ...taken, replica: { ...taken.replica, ...changes } };
}

function withLeadership(taken: Case, changes: Partial<Leading>): Case {
  const leading = asLeader(taken.replica) ?? expect.unreachable();
  return withReplica(taken, { leadership: { ...leading, ...changes } });
}

function withWrite(taken: Case, write: Write): Case {
  return { ...taken, effects: [...taken.effects, { kind: "persist", writes: [write] }] };
}

function withSends(taken: Case, changes: object, messageChanges: object = {}): Case {
  const effects = taken.effects.map((effect) =>
    effect.kind === "send"
      ? { ...effect, ...changes, message: { ...effect.message, ...messageChanges } }
      : effect,
  );
  return { ...taken, effects };
}

function without(taken: Case, ...kinds: readonly Effect["kind"][]): Case {
  return { ...taken, effects: taken.effects.filter(({ kind }) => !kinds.includes(kind)) };
}

const view = makeView(makeRoster([a, b, c]), 1, a);
const cluster = createServingCluster([a, b, c]);
const [leader, follower] = [cluster.replica(a), cluster.replica(b)];
const start = leader.log.last;
const entries = makeEntries(
  [
    [1, command(1)],
    [1, command(2)],
  ],
  start,
);
const appendInput = (changes: Partial<Append> = {}) =>
  receive(a, makeAppend(view, { previous: start, entries, commitIndex: 2, ...changes }));

/** B takes entries 2 and 3, and commits the first. */
const following = take(follower, appendInput());
const idle = take(following.replica, tick(1));
const capturing = take(following.replica, {
  kind: "state-captured",
  index: 2,
  state: Uint8Array.of(1),
});
const promising = take(registered(b, view, [a]), receive(a, makePrepare(view)));
const takingOver = take(
  syncDisk(registered(a, view, [b, c])).replica,
  receive(b, makePromise(view)),
);
const proposing = take(leader, propose(1));
const committing = take(
  syncDisk(proposing.replica).replica,
  receive(b, makeAck(1, proposing.replica.log.last)),
);
const reading = take(
  step(leader, { kind: "read", tickets: [1] }).replica,
  receive(b, makeAck(1, start, { round: 1 })),
);
const { progress } = asLeader(leader) ?? expect.unreachable();
const otherEntries = makeEntries([[2, command(3)]], start);
const otherLog = append(leader.log, otherEntries);

const bugs: Record<Invariant, Record<string, Case>> = {
  commitIndex: {
    "it falls": withReplica(idle, { commitIndex: 1 }),
    "it passes the log": withReplica(idle, { commitIndex: 4 }),
    "an uncommitted entry is compacted": withReplica(idle, { log: compact(idle.replica.log, 3) }),
  },
  committedKept: {
    "the log replaces one": withReplica(idle, { log: otherLog }),
    "a write replaces one": withWrite(idle, { kind: "entries", after: 1, entries }),
  },
  cutOnConflict: {
    "an acknowledged entry is dropped": withReplica(idle, { log: truncate(idle.replica.log, 2) }),
  },
  followsLeader: {
    "the entries follow another log": {
      ...following,
      input: appendInput({ previous: { ...start, hash: noHash } }),
    },
    "the leader has committed less": { ...following, input: appendInput({ commitIndex: 1 }) },
    "the append ends earlier": { ...following, input: appendInput({ entries: [] }) },
  },
  rejoined: {
    "no entry names the boot": withReplica(take(restarted(b2, {}, view), tick(1)), {
      status: "normal",
    }),
  },
  promiseRises: {
    "a term is promised to a second boot": withWrite(idle, {
      kind: "promise",
      promised: { term: term(1), leaderBootKey: a2.bootKey },
    }),
  },
  written: {
    "entries are not written": without(proposing, "persist"),
    "a promise is not written": without(promising, "persist", "send"),
    "entries are written at another index": withWrite(idle, { kind: "entries", after: 2, entries }),
    "a snapshot is not committed": withWrite(proposing, {
      kind: "snapshot",
      snapshot: capturing.replica.snapshot ?? expect.unreachable(),
      keepAfter: 0,
    }),
  },
  appliedInOrder: {
    "an entry is not applied": without(following, "commit"),
    "another entry is applied": {
      ...committing,
      effects: [{ kind: "commit", entries: entries.slice(1) }],
    },
  },
  durableFirst: {
    "an ack leaves at once": withSends(following, { after: "now" }),
    "a promise leaves at once": withSends(promising, { after: "now" }),
  },
  keepsPromise: {
    "an ack goes to another boot": withSends(following, { to: a2 }),
    "a promise comes before its write": { ...promising, effects: promising.effects.toReversed() },
    "an append has another term": withSends(proposing, {}, { term: 2 }),
    "a leader has promised another term": withLeadership(proposing, { term: term(2) }),
  },
  reportsOwnLog: {
    "an ack comes before its write": { ...following, effects: following.effects.toReversed() },
    "an ack has another hash": withSends(following, {}, { matchHash: noHash }),
    "a recovering boot says that it is normal": withReplica(following, { status: "recovering" }),
    "a promise names another log": withSends(promising, {}, { last: start }),
    "an append has too high a commit index": withSends(proposing, {}, { commitIndex: 2 }),
  },
  leaderAppends: {
    "an entry has another term": withWrite(withReplica(proposing, { log: otherLog }), {
      kind: "entries",
      after: 1,
      entries: otherEntries,
    }),
    "the adopted log ends in the leader's term": withLeadership(takingOver, { startIndex: 2 }),
  },
  promiseQuorum: {
    "a stranger has promised": { ...takingOver, input: receive(d, makePromise(view)) },
    "an earlier roster has no quorum": withLeadership(takingOver, {
      jointRosters: [makeRoster([a, b, c, d])],
    }),
  },
  commitQuorum: {
    "no follower holds the entry": withLeadership(committing, { progress }),
    "the leader's disk lacks the entry": withReplica(committing, { durable: leader.durable }),
    "the entry is of an earlier term": withLeadership(committing, {
      stage: "starting",
      startIndex: 3,
    }),
  },
  readQuorum: {
    "the acks are of an earlier round": withLeadership(reading, { progress }),
  },
  activeAfterStart: {
    "it has only just been appended": withLeadership(takingOver, { stage: "active" }),
  },
};

const cases = Object.entries(bugs).flatMap(([invariant, byTitle]) =>
  Object.entries(byTitle).map(([title, taken]) => [invariant, title, taken] as const),
);

test.each(cases)("the assertion %s fails if %s", (invariant, _title, taken) => {
  expect(() => assertStep(taken.before, taken.input, taken)).toThrow(
    expect.objectContaining({ invariant }),
  );
});
