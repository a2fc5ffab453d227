import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createSendBacklog, send } from "../../../../node/src/http/etcd/sendBacklog.ts";
import { clientMsMax } from "../../../../node/src/runtime/lib/clientWork.ts";
import { listenLocally } from "../../../support/servers.ts";
import { countTurns } from "../../../support/turns.ts";
import { base64, client } from "./client.ts";

const mebibyte = 1_024 * 1_024;

/** Clients that send requests, but read nothing until they are told to. */
async function startServer() {
  const server = createServer();
  const port = await listenLocally(server);
  return async () => {
    const socket = connect(port, "127.0.0.1").pause();
    socket.on("error", () => undefined);
    socket.write("GET / HTTP/1.1\r\nhost: node\r\n\r\n");
    const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
    return { socket, response };
  };
}

test("the client that has lagged longest is disconnected, and a client that caught up is not", async () => {
  const open = await startServer();
  const backlog = createSendBacklog(25 * mebibyte);
  const piece = Buffer.alloc(10 * mebibyte);
  const [quick, slow, later, last] = [await open(), await open(), await open(), await open()];
  expect(send(quick.response, piece, backlog)).toBe(false);
  const drained = once(quick.response, "drain");
  quick.socket.resume();
  await drained;
  for (const { response } of [slow, later]) expect(send(response, piece, backlog)).toBe(false);
  expect(slow.response.destroyed).toBe(false);
  expect(send(last.response, piece, backlog)).toBe(false);
  const ended = [quick, slow, later, last].map(({ response }) => response.destroyed);
  expect(ended).toEqual([false, true, false, false]);
});

test("a single client may exceed the backlog's limit", async () => {
  const open = await startServer();
  const { response } = await open();
  expect(send(response, Buffer.alloc(20 * mebibyte), createSendBacklog(mebibyte))).toBe(false);
  expect(response.destroyed).toBe(false);
});

test("a change that is slow to send reaches many watchers over many turns of the event loop", async () => {
  // Only deliveries advance the clock, so the result does not depend on this machine's speed.
  let nowMs = Math.ceil(performance.now());
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const watching = new AbortController();
  onTestFinished(() => {
    watching.abort();
    clock.mockRestore();
  });
  const { ask, listen } = client();
  const key = base64("k");
  const getTurn = countTurns();
  const deliveryTurns: number[] = [];
  function onResponse(response: object): boolean {
    if ("events" in response) {
      deliveryTurns.push(getTurn());
      nowMs += clientMsMax;
    }
    return true;
  }
  const count = 40;
  for (let at = 0; at < count; at += 1)
    void listen(
      "etcdserverpb.Watch/Watch",
      { create_request: { key } },
      watching.signal,
      onResponse,
    );
  await ask("etcdserverpb.KV/Put", { key, value: base64("x") });
  await expect.poll(() => deliveryTurns.length, { interval: 5 }).toBe(count);
  // The first two may share a count, if the scheduler's turn starts before the counter's.
  expect(new Set(deliveryTurns).size).toBeGreaterThanOrEqual(count - 1);
});
