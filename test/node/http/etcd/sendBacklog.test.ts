import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { createSendBacklog, send } from "../../../../node/src/http/etcd/sendBacklog.ts";
import { listenLocally } from "../../../support/servers.ts";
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

test("a change of a large key is sent to many watchers over many turns of the event loop", async () => {
  const { ask, listen } = client();
  const { signal } = new AbortController();
  const key = base64("k");
  const deliveryTurns: number[] = [];
  let turn = 0;
  const count = 40;
  for (let at = 0; at < count; at += 1) {
    void listen("etcdserverpb.Watch/Watch", { create_request: { key } }, signal, (response) => {
      if ("events" in response) deliveryTurns.push(turn);
      return true;
    });
  }
  await ask("etcdserverpb.KV/Put", { key, value: base64("x".repeat(mebibyte)) });
  const next = (): void => {
    turn += 1;
    if (deliveryTurns.length < count) setImmediate(next);
  };
  next();
  await expect.poll(() => deliveryTurns.length, { interval: 5 }).toBe(count);
  expect(new Set(deliveryTurns).size).toBeGreaterThan(count / 10);
});
