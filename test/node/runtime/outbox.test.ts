import * as fc from "fast-check";
import { beforeEach, expect, test, vi } from "vitest";
import type { Append, Message } from "../../../node/src/consensus/message.ts";
import { origin } from "../../../node/src/consensus/state/log.ts";
import {
  createOutbox,
  delayMs,
  immediateSendsMax,
  sameAckMs,
} from "../../../node/src/runtime/outbox.ts";
import {
  command,
  lastPosition,
  makeAck,
  makeAppend,
  makeBoot,
  makeEntries,
  makeReport,
  makeRoster,
  makeView,
} from "../consensus/support.ts";

const [leader, follower] = [makeBoot(0), makeBoot(1)];
const view = makeView(makeRoster([leader, follower]), 1, leader);
const entries = makeEntries(Array.from({ length: 2_000 }, () => [1, command(7)] as const));
const positionAt = (index: number) =>
  index === 0 ? origin : lastPosition(entries.slice(index - 1, index));

const entry = (index: number): Append =>
  makeAppend(view, {
    previous: positionAt(index - 1),
    entries: entries.slice(index - 1, index),
    commitIndex: index - 1,
  });
const commit = (index: number, round = 0): Append =>
  makeAppend(view, { previous: positionAt(index), commitIndex: index, round });

function setUp() {
  const sent: Message[] = [];
  const outbox = createOutbox((_, message) => sent.push(message), Date.now);
  const send = (...messages: readonly Message[]) => {
    for (const message of messages) outbox.send(follower, message);
  };
  return { sent, outbox, send };
}

beforeEach(() => void vi.useFakeTimers());

test("a commit index is sent with the next append, and only the last commit index is sent in a message of its own", () => {
  const { sent, send } = setUp();
  send(entry(1), commit(1), entry(2), commit(2));
  expect(sent).toEqual([entry(1), entry(2)]);
  vi.advanceTimersByTime(delayMs);
  expect(sent).toEqual([entry(1), entry(2), commit(2)]);
});

test("commit notifications of infrequent writes are almost never delayed", () => {
  const { sent, send } = setUp();
  const waited = entries.filter(({ index }) => {
    send(entry(index), commit(index));
    const isHeld = sent.length < 2 * index;
    vi.advanceTimersByTime(delayMs);
    return isHeld;
  });
  expect(sent).toHaveLength(2 * entries.length);
  expect(waited.filter(({ index }) => index > 1_000).length).toBeLessThan(
    1 + 1_000 / immediateSendsMax,
  );
});

test("a heartbeat that confirms reads is never delayed", () => {
  const { sent, send } = setUp();
  send(entry(1), commit(1, 1));
  expect(sent).toEqual([entry(1), commit(1, 1)]);
});

test("a delayed commit notification is sent before any other message, before a message to another boot, and on a flush", () => {
  const [first, second, third] = [setUp(), setUp(), setUp()];
  for (const { send } of [first, second, third]) send(entry(1), commit(1));
  first.send(makeReport(1));
  expect(first.sent).toEqual([entry(1), commit(1), makeReport(1)]);
  second.outbox.send(makeBoot(1, 2), entry(2));
  expect(second.sent).toEqual([entry(1), commit(1), entry(2)]);
  third.outbox.flush();
  vi.advanceTimersByTime(delayMs);
  expect(third.sent).toEqual([entry(1), commit(1)]);
});

test("a duplicate ack is dropped, unless it responds to a heartbeat or to a new read round", () => {
  const { sent, send } = setUp();
  const ack = makeAck(1, positionAt(1));
  const confirming = { ...ack, round: 1 };
  send(ack, ack, confirming, confirming);
  vi.advanceTimersByTime(sameAckMs);
  send(confirming);
  expect(sent).toEqual([ack, confirming, confirming]);
});

test("only commit notifications are ever dropped, and the follower learns the last commit index, for any order of messages", async () => {
  const steps = fc.array(fc.constantFrom("entry", "commit", "round", "report", "wait"));
  const property = fc.property(steps, (drawn) => {
    const { sent, send } = setUp();
    const submitted: Message[] = [];
    let [index, round] = [0, 0];
    for (const step of drawn) {
      if (step === "wait") {
        vi.advanceTimersByTime(1);
        continue;
      }
      if (step === "entry") index += 1;
      if (step === "round") round += 1;
      const append = step === "entry" ? { ...entry(index), round } : commit(index, round);
      const message = step === "report" ? makeReport(1) : append;
      submitted.push(message);
      send(message);
    }
    vi.advanceTimersByTime(delayMs);
    expect(sent).toEqual(submitted.filter((message) => sent.includes(message)));
    for (const [at, message] of submitted.entries()) {
      if (sent.includes(message)) continue;
      expect(message).toMatchObject({ kind: "append", entries: [] });
      const { commitIndex, round: messageRound } = message as Append;
      expect(submitted[at + 1]).toMatchObject({ commitIndex, round: messageRound });
      expect(sent).toContain(submitted[at + 1]);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
