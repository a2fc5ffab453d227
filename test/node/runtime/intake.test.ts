import { expect, test } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import { append, logAfter, origin } from "../../../node/src/consensus/state/log.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import { batchMax, createIntake, uncommittedBytesMax } from "../../../node/src/runtime/intake.ts";
import { makeEntries } from "../consensus/support.ts";

const leadership = {
  term: term(2),
  stage: "active",
  wasActiveBefore: false,
  readRounds: [] as unknown,
};
const leader = { leadership, log: logAfter(origin), commitIndex: 0 } as Replica;
const follower = { leadership: null } as Replica;
const wasActiveBefore = {
  leadership: { ...leadership, stage: "starting", wasActiveBefore: true, quorumAwakeMs: 0 },
  awakeMs: 0,
  setup: { suspectAfterMs: 1_000 },
} as Replica;
const none = new Uint8Array();

function setUp() {
  const log = { underWay: 0, isReady: true, isOverloaded: false, nowMs: 0 };
  const load = { pauseMsPerByte: 0 };
  const givenUp = new Set<number>();
  const intake = createIntake({
    wallMs: () => 7,
    monotonicMs: () => log.nowMs,
    uncommitted: () => log.underWay,
    isReady: () => log.isReady,
    isOverloaded: () => log.isOverloaded,
    pauseAfter: (bytes) => bytes * load.pauseMsPerByte,
    isAwaited: (ticket) => !givenUp.has(ticket),
  });
  const propose = (count: number) => {
    for (let ticket = 1; ticket <= count; ticket++) intake.propose(ticket, none);
  };
  /** How many commands go to the core now. */
  const taken = (replica: Replica) =>
    intake
      .takeCalls(replica)
      .reduce((sum, each) => sum + (each.kind === "propose" ? each.commands.length : 0), 0);
  return { log, load, givenUp, intake, propose, taken };
}

test("a single command is proposed immediately", () => {
  const { propose, taken } = setUp();
  propose(1);
  expect(taken(leader)).toBe(1);
  expect(taken(leader)).toBe(0);
});

test("5.11 an overloaded leader accepts 1 MB of commands per second, and all reads", () => {
  const { log, intake, taken } = setUp();
  const at = (nowMs: number) => ({ ...leader, nowMs });
  const proposeLarge = (ticket: number) => intake.propose(ticket, new Uint8Array(500_000));
  log.isOverloaded = true;
  proposeLarge(1);
  expect(taken(at(0))).toBe(1);
  proposeLarge(2);
  intake.read(9);
  expect(intake.takeCalls(at(499))).toEqual([{ kind: "read", tickets: [9] }]);
  expect(taken(at(500))).toBe(1);
  proposeLarge(3);
  log.isOverloaded = false;
  expect(taken(at(501))).toBe(1);
});

test("commands are held back while more commands are in flight than are waiting", () => {
  const { log, propose, taken } = setUp();
  propose(10);
  log.underWay = taken(leader);
  propose(9);
  expect(taken(leader)).toBe(0);
  propose(1);
  expect(taken(leader)).toBe(10);
});

test("commands are held back for at most two milliseconds after the last batch", () => {
  const { log, intake, propose, taken } = setUp();
  propose(10);
  log.underWay = taken(leader);
  log.nowMs = 0.5;
  propose(1);
  expect([taken(leader), intake.dueInMs()]).toEqual([0, 1.5]);
  log.nowMs = 2;
  expect([taken(leader), intake.dueInMs()]).toEqual([1, null]);
});

test("6.6 a throttled leader pauses after each batch of commands, but serves reads", () => {
  const { log, load, intake, propose, taken } = setUp();
  load.pauseMsPerByte = 10 / 1_024;
  propose(3);
  expect(taken(leader)).toBe(3);
  propose(1);
  intake.read(9);
  log.nowMs = 29;
  expect(intake.takeCalls(leader)).toEqual([{ kind: "read", tickets: [9] }]);
  expect(intake.dueInMs()).toBe(1);
  log.nowMs = 30;
  expect(taken(leader)).toBe(1);
});

test("reads are held back in the same way", () => {
  const { log, intake } = setUp();
  const readRounds = [{ tickets: [1, 2] }];
  const reading = { ...leader, leadership: { ...leadership, readRounds } as unknown } as Replica;
  intake.read(1);
  intake.takeCalls(leader);
  intake.read(3);
  expect([intake.takeCalls(reading), intake.dueInMs()]).toEqual([[], 2]);
  log.nowMs = 2;
  expect(intake.takeCalls(reading)).toEqual([{ kind: "read", tickets: [3] }]);
});

test("abandoned commands take no room in a batch", () => {
  const { givenUp, intake, propose, taken } = setUp();
  propose(3 * batchMax);
  for (let ticket = 1; ticket <= 3 * batchMax; ticket += 1) if (ticket !== 700) givenUp.add(ticket);
  expect(intake.takeCalls(leader)).toMatchObject([{ commands: [{ ticket: 700 }] }]);
  expect(taken(leader)).toBe(0);
});

test("each event loop turn proposes one batch, in the order of the calls", () => {
  const { intake, propose } = setUp();
  propose(batchMax + 5);
  const [first] = intake.takeCalls(leader);
  expect(intake.dueInMs()).toBe(0);
  const [second] = intake.takeCalls(leader);
  if (first?.kind !== "propose" || second?.kind !== "propose") throw new Error("no commands");
  expect(first.commands).toHaveLength(batchMax);
  expect(second.commands.map(({ ticket }) => ticket)).toEqual(
    [1, 2, 3, 4, 5].map((each) => batchMax + each),
  );
});

test("further commands wait while eight full batches are in flight", () => {
  const { log, propose, taken } = setUp();
  propose(10 * batchMax);
  log.underWay = 8 * batchMax;
  expect(taken(leader)).toBe(0);
  log.underWay -= 1;
  expect(taken(leader)).toBe(batchMax);
});

test("a follower passes commands to the core to be declined, instead of holding them", () => {
  const { log, propose, taken } = setUp();
  log.underWay = 10 * batchMax;
  propose(1);
  expect(taken(follower)).toBe(1);
});

test("calls wait while the leader starts a new term in which it remains leader", () => {
  const { intake, propose, taken } = setUp();
  propose(3);
  intake.read(4);
  expect(intake.takeCalls(wasActiveBefore)).toEqual([]);
  expect(taken(leader)).toBe(3);
});

test("reads are merged into one input, and inputs keep their order", () => {
  const { intake } = setUp();
  intake.read(1);
  intake.read(2);
  expect(intake.takeCalls(leader)).toEqual([{ kind: "read", tickets: [1, 2] }]);
  intake.input({ kind: "registered" });
  intake.input({ kind: "step-down", successor: null });
  expect(intake.takeInputs()).toEqual([
    { kind: "registered" },
    { kind: "step-down", successor: null },
  ]);
  expect(intake.takeInputs()).toEqual([]);
});

test("large commands are proposed in small batches", () => {
  const { intake, taken } = setUp();
  for (let ticket = 1; ticket <= 3; ticket += 1) intake.propose(ticket, new Uint8Array(400_000));
  expect([taken(leader), taken(leader), taken(leader)]).toEqual([1, 1, 1]);
});

test("no command is executed before the state is ready", () => {
  const { log, propose, taken } = setUp();
  log.isReady = false;
  propose(2);
  expect(taken(leader)).toBe(0);
  log.isReady = true;
  expect(taken(leader)).toBe(2);
});

test("commands wait while the uncommitted log is large, even if its callers have given up", () => {
  const { propose, taken } = setUp();
  const bytes = new Uint8Array(uncommittedBytesMax / 2);
  const entries = makeEntries([
    [2, { kind: "mark" }],
    [2, { kind: "mark" }],
  ]).map((entry) => ({ ...entry, bytes }));
  const stalled = { ...leader, log: append(leader.log, entries) };
  propose(1);
  expect(taken(stalled)).toBe(0);
  expect(taken({ ...stalled, commitIndex: 1 })).toBe(1);
});

test("abandoned commands are dropped even while the state is not ready", () => {
  const { log, givenUp, propose, taken } = setUp();
  log.isReady = false;
  propose(1);
  givenUp.add(1);
  taken(leader);
  givenUp.clear();
  log.isReady = true;
  expect(taken(leader)).toBe(0);
});
