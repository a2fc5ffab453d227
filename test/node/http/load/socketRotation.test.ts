import type { Socket } from "node:net";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createSocketRotation } from "../../../../node/src/http/load/socketRotation.ts";

type Fake = { paused: boolean; destroyed: boolean; pause(): void; resume(): void };

function socket(): Fake & Socket {
  const fake: Fake = {
    paused: false,
    destroyed: false,
    pause: () => {
      fake.paused = true;
    },
    resume: () => {
      fake.paused = false;
    },
  };
  return fake as Fake & Socket;
}

const sockets = (count: number) => Array.from({ length: count }, socket);
const paused = (some: readonly Fake[]) => some.filter((each) => each.paused).length;
const turn = () => new Promise((resolve) => setImmediate(resolve));
const never = 1_000_000;

beforeEach(
  () => void vi.useFakeTimers({ toFake: ["performance", "setInterval", "clearInterval"] }),
);
afterEach(() => void vi.useRealTimers());
const one = { readingMin: 1, readingMax: 1, callsMs: never };
const two = { readingMin: 2, readingMax: 2, callsMs: never };

test("no connection is paused while no call is being refused", async () => {
  const socketRotation = createSocketRotation({ ...two, turnMs: 1, cooldownMs: never });
  const clients = sockets(10);
  for (const client of clients) socketRotation.onCall(client);
  await turn();
  expect(paused(clients)).toBe(0);
});

test("while calls are refused, only a limited number of connections are read", async () => {
  const socketRotation = createSocketRotation({ ...two, turnMs: never, cooldownMs: never });
  const clients = sockets(10);
  socketRotation.onRefusal();
  for (const client of clients) socketRotation.onCall(client);
  await turn();
  expect(paused(clients)).toBe(8);
});

test("a connection that has sent its call is paused in favour of the connection that has waited longest", async () => {
  const socketRotation = createSocketRotation({ ...two, turnMs: never, cooldownMs: never });
  const clients = sockets(4);
  const states = () => clients.map((each) => (each.paused ? "paused" : "read"));
  socketRotation.onRefusal();
  for (const client of clients) socketRotation.onCall(client);
  await turn();
  expect(states()).toEqual(["read", "read", "paused", "paused"]);
  for (const client of clients.slice(0, 1)) socketRotation.onCall(client);
  await turn();
  expect(states()).toEqual(["paused", "read", "read", "paused"]);
});

test("idle connections do not keep other connections from being read", async () => {
  const socketRotation = createSocketRotation({ ...two, turnMs: 1, cooldownMs: never });
  const clients = sockets(6);
  const read = new Set<number>();
  socketRotation.onRefusal();
  for (const client of clients) socketRotation.onCall(client);
  await turn();
  for (let rotation = 0; rotation < clients.length; rotation += 1) {
    clients.forEach((client, position) => {
      if (!client.paused) read.add(position);
    });
    vi.advanceTimersByTime(1);
  }
  expect(read.size).toBe(clients.length);
  expect(paused(clients)).toBe(4);
});

test("all connections are read again once nothing has been refused for a while", async () => {
  const socketRotation = createSocketRotation({ ...one, turnMs: 1, cooldownMs: 5 });
  const clients = sockets(10);
  socketRotation.onRefusal();
  for (const client of clients) socketRotation.onCall(client);
  await turn();
  expect(paused(clients)).toBe(9);
  vi.advanceTimersByTime(5);
  expect(paused(clients)).toBe(9);
  vi.advanceTimersByTime(1);
  expect(paused(clients)).toBe(0);
  for (const client of clients) socketRotation.onCall(client);
  await turn();
  expect(paused(clients)).toBe(0);
});

test("fewer connections are read at a time when calls are slow, and more when they are fast", async () => {
  const limits = { readingMin: 2, readingMax: 8, turnMs: never, cooldownMs: never };
  const read = async (callsMs: number, turnsTaken: number) => {
    const socketRotation = createSocketRotation({ ...limits, callsMs });
    const clients = sockets(20);
    socketRotation.onRefusal();
    for (const client of clients) socketRotation.onCall(client);
    await turn();
    for (let each = 0; each < turnsTaken; each++) {
      for (const client of clients.filter(({ paused: waits }) => !waits))
        socketRotation.onCall(client);
      await turn();
    }
    return clients.length - paused(clients);
  };
  // Calls always take longer than the first limit, and never as long as the second.
  expect(await read(-1, 10)).toBe(limits.readingMin);
  expect(await read(never, 10)).toBe(limits.readingMax);
});

test("closed connections are skipped in the rotation of connections", async () => {
  const socketRotation = createSocketRotation({ ...one, turnMs: never, cooldownMs: never });
  const [gone, waits] = [socket(), socket()];
  socketRotation.onRefusal();
  gone.destroyed = true;
  socketRotation.onCall(gone);
  socketRotation.onCall(waits);
  await turn();
  expect(waits.paused).toBe(false);
});
