import { expect, test } from "vitest";
import { createCallQueue } from "../../../../node/src/http/http2/callQueue.ts";
import { close, newStream, type Wire } from "../../../../node/src/http/http2/stream.ts";
import { wireFrom } from "./wireFrom.ts";

const turn = () => new Promise((resolve) => setImmediate(resolve));
const numbered = (name: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${name} ${at + 1}`);

/** `send` sends a connection's calls in one piece. `begun` lists the calls that have started. */
function open(perTurn?: number) {
  const enter = createCallQueue(perTurn);
  const begun: string[] = [];
  const send = (wire: Wire, names: readonly string[]) => {
    const calls = names.map((name) => ({
      stream: newStream(1, wire),
      start: () => void begun.push(name),
    }));
    enter(calls);
    return calls.map(({ stream }) => stream);
  };
  return { begun, send };
}

test("a few calls start immediately, until the limit for one event loop turn is reached", async () => {
  const { begun, send } = open(4);
  send(wireFrom("a"), ["first"]);
  send(wireFrom("b"), ["second", "third"]);
  expect(begun).toEqual(["first", "second", "third"]);
  send(wireFrom("a"), ["fourth", "fifth"]);
  send(wireFrom("b"), ["sixth"]);
  expect(begun).toHaveLength(3);
  await turn();
  expect(begun.slice(3)).toEqual(["fourth", "sixth", "fifth"]);
  send(wireFrom("b"), ["seventh"]);
  expect(begun).toHaveLength(7);
});

test("many calls that arrive in one chunk are queued, and other clients' calls queue behind them", async () => {
  const { begun, send } = open();
  send(wireFrom("a"), numbered("few", 8));
  expect(begun).toHaveLength(8);
  send(wireFrom("a"), numbered("many", 9));
  send(wireFrom("b"), ["other"]);
  expect(begun).toHaveLength(8);
  await turn();
  expect(begun.slice(8, 11)).toEqual(["many 1", "other", "many 2"]);
  expect(begun).toHaveLength(18);
});

test("each event loop turn starts a limited number of calls, round-robin by address and connection", async () => {
  const { begun, send } = open(4);
  send(wireFrom("a"), numbered("flood", 5));
  send(wireFrom("a"), numbered("more", 5));
  send(wireFrom("a"), ["neighbour"]);
  send(wireFrom("b"), ["other"]);
  await turn();
  expect(begun).toEqual(["flood 1", "other", "more 1", "neighbour"]);
  await turn();
  expect(begun.slice(4)).toEqual(["flood 2", "more 2", "flood 3", "more 3"]);
  await turn();
  await turn();
  expect(begun).toHaveLength(12);
});

test("cancelled calls never start, and do not count towards the limit for an event loop turn", async () => {
  const { begun, send } = open(2);
  const wire = wireFrom("a");
  const streams = send(wire, numbered("call", 100));
  for (const stream of streams) if (stream !== streams[50] && stream !== streams[99]) close(stream);
  await turn();
  expect(begun).toEqual(["call 51", "call 100"]);
  send(wire, ["later"]);
  await turn();
  expect(begun).toEqual(["call 51", "call 100", "later"]);
});

test("calls that arrive one per event loop turn all start immediately, and few of them need a setImmediate callback", async () => {
  const { begun, send } = open();
  let callbacks = 0;
  const countImmediates = () =>
    process.getActiveResourcesInfo().filter((kind) => kind === "Immediate").length;
  for (const name of numbered("call", 300)) {
    const before = countImmediates();
    send(wireFrom("a"), [name]);
    callbacks += countImmediates() - before;
    expect(begun.at(-1)).toBe(name);
    await turn();
  }
  expect(callbacks).toBe(9);
});
