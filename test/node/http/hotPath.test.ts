import { expect, test } from "vitest";
import { status } from "./fixture.ts";
import { nextResponse, readUntilClosed, start } from "./wire.ts";

const request = (headers = "") => `GET /status HTTP/1.1\r\nhost: node\r\n${headers}\r\n`;

/** Four connections to a node whose `lastIndex` counts how often its status was built. */
async function startPollers() {
  let lastIndex = 0;
  const { open } = await start({ status: () => ({ ...status, lastIndex: ++lastIndex }) });
  const sockets = await Promise.all(Array.from({ length: 4 }, open));
  /** Polls on all connections at once. @returns the distinct values of `lastIndex` */
  return async (headers?: string): Promise<readonly number[]> => {
    for (const socket of sockets) socket.write(request(headers));
    const responses = await Promise.all(sockets.map(nextResponse));
    return [...new Set(responses.map((text) => Number(/"lastIndex":(\d+)/.exec(text)?.[1])))];
  };
}

test("anonymous requests for the status share a response, but never one that was built before them", async () => {
  const poll = await startPollers();
  const earlier = await poll();
  const later = await poll();
  expect(later.length).toBeLessThan(4);
  expect(Math.min(...later)).toBeGreaterThan(Math.max(...earlier));
});

test("requests for the status that have a token share no response", async () => {
  const poll = await startPollers();
  await poll();
  expect(await poll("authorization: token\r\n")).toHaveLength(4);
});

test("a client that closes its side right after its request gets the status", async () => {
  const socket = await (await start()).open();
  socket.end(request());
  expect(await readUntilClosed(socket)).toMatch(/^HTTP\/1.1 200 .*"lastIndex"/s);
});
