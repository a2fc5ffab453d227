import { expect, test } from "vitest";
import type { Ticket } from "../../../../node/src/consensus/input.ts";
import { type Entry, makeEntry } from "../../../../node/src/consensus/state/entry.ts";
import { noHash, type Term, term } from "../../../../node/src/consensus/state/ids.ts";
import { type CallError, createCalls } from "../../../../node/src/runtime/calls/calls.ts";
import type { Outcome } from "../../../../node/src/stateMachine/outcome.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";

const limits = { commandMsMax: 1_000, readMsMax: 500, waitingMax: 3 };

function setUp() {
  const clock = { nowMs: 0 };
  const calls = createCalls(limits, () => clock.nowMs);
  const tickets: Ticket[] = [];
  const command = () => getOutcome(calls.command((ticket) => tickets.push(ticket)));
  const read = () => getOutcome(calls.read((ticket) => tickets.push(ticket)));
  const place = (firstIndex: number, of: Term) =>
    calls.onAppended({ kind: "appended", tickets: tickets.splice(0), firstIndex, term: of });
  return { clock, calls, tickets, command, read, place };
}

/** The outcome of a call: its result, or the code of its fault. */
function getOutcome<T>(call: Promise<T>): Promise<T | string> {
  return call.catch((error: CallError) => error.fault.code);
}

function committed(index: number, of: Term): Entry {
  const body = { kind: "command", payload: new Uint8Array() } as const;
  return makeEntry({ index, term: of, timeMs: 0 }, body, noHash, sha256Chain);
}

const applied = (index: number, of: Term): Outcome => ({
  kind: "applied",
  index,
  term: of,
  result: "1",
});

test("a command resolves with the outcome of the entry at its index", async () => {
  const { calls, command, place } = setUp();
  const outcome = command();
  place(7, term(2));
  calls.onOutcome(committed(7, term(2)), applied(7, term(2)));
  expect(await outcome).toEqual(applied(7, term(2)));
});

test("a command whose caller has disconnected is dropped unless it is already in the log", async () => {
  const { calls, tickets, place } = setUp();
  const [gone, late] = [new AbortController(), new AbortController()];
  const first = getOutcome(calls.command((ticket) => tickets.push(ticket), gone.signal));
  const second = getOutcome(calls.command((ticket) => tickets.push(ticket), late.signal));
  expect(tickets.map(calls.isAwaited)).toEqual([true, true]);
  gone.abort();
  expect(tickets.map(calls.isAwaited)).toEqual([false, true]);
  expect(await first).toBe("overloaded");
  tickets.shift();
  place(7, term(2));
  late.abort();
  calls.onOutcome(committed(7, term(2)), applied(7, term(2)));
  expect(await second).toEqual(applied(7, term(2)));
});

test("a command that timed out before it was appended is not executed later", async () => {
  const { calls, clock, command, tickets } = setUp();
  const outcome = command();
  clock.nowMs = limits.commandMsMax;
  calls.sweep();
  expect(await outcome).toBe("commit.timeout");
  expect(tickets.map(calls.isAwaited)).toEqual([false]);
});

test("a command whose log index was taken by another term's entry fails with a definite outcome", async () => {
  const { calls, command, place } = setUp();
  const outcome = command();
  place(7, term(2));
  calls.onOutcome(committed(7, term(3)), applied(7, term(3)));
  expect(await outcome).toBe("leader.unknown");
});

test("a command that is appended but never committed has an unknown outcome", async () => {
  const { calls, clock, command, place } = setUp();
  const outcome = command();
  place(7, term(2));
  clock.nowMs = 1_000;
  calls.sweep();
  expect(await outcome).toBe("commit.timeout");
});

test("a command that is not committed before an entry of a later term fails with a definite outcome", async () => {
  const { calls, command, place } = setUp();
  const [first, second] = [command(), command()];
  place(7, term(2));
  calls.onTermApplied(term(2));
  calls.onOutcome(committed(7, term(2)), applied(7, term(2)));
  calls.onTermApplied(term(3));
  expect(await first).toEqual(applied(7, term(2)));
  expect(await second).toBe("leader.unknown");
});

test("a command whose index is covered by a snapshot has an unknown outcome", async () => {
  const { calls, command, place } = setUp();
  const [covered, later] = [command(), command()];
  place(7, term(2));
  calls.onSnapshot({ index: 7 });
  calls.onTermApplied(term(3));
  expect(await covered).toBe("leader.lost");
  expect(await later).toBe("leader.unknown");
});

test("commands of an earlier term do not delay those of the next term", async () => {
  const { calls, command, place } = setUp();
  const old = [command(), command()];
  place(7, term(2));
  expect(calls.uncommitted(term(2))).toBe(2);
  expect(calls.uncommitted(term(4))).toBe(0);

  const next = command();
  place(8, term(4));
  expect(calls.uncommitted(term(4))).toBe(1);
  expect(await old[1]).toBe("leader.unknown");
  calls.onOutcome(committed(7, term(2)), applied(7, term(2)));
  calls.onOutcome(committed(8, term(4)), applied(8, term(4)));
  expect(await old[0]).toEqual(applied(7, term(2)));
  expect(await next).toEqual(applied(8, term(4)));
});

test("a stopping node reports an unknown outcome for appended commands, and rejects the other calls", async () => {
  const { calls, command, place, read } = setUp();
  const inLog = command();
  place(7, term(2));
  const waiting = [command(), read()];
  calls.rejectAll();
  expect(await inLog).toBe("leader.lost");
  expect(await Promise.all(waiting)).toEqual(["node.unavailable", "node.unavailable"]);
});

test("calls beyond the limit are refused at once", async () => {
  const { command } = setUp();
  for (const _ of [1, 2, 3]) command().catch(() => undefined);
  expect(await command()).toBe("overloaded");
});

test("a read waits until its index is applied, or times out", async () => {
  const { calls, clock } = setUp();
  const soon = getOutcome(calls.waitUntilApplied(5));
  const late = getOutcome(calls.waitUntilApplied(9));
  calls.onApplied(5);
  expect(await soon).toBeUndefined();
  clock.nowMs = 500;
  calls.sweep();
  expect(await late).toBe("read.timeout");
});
