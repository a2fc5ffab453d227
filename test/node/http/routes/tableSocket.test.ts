/** Watched tables over WebSockets. */
import { once } from "node:events";
import { createServer } from "node:http";
import { expect, test } from "vitest";
import { WebSocket } from "ws";
import { createApp } from "../../../../node/src/http/app.ts";
import {
  createClientFinder,
  recordClientAddress,
} from "../../../../node/src/http/clientAddress.ts";
import { createTableRequestMatcher } from "../../../../node/src/http/routes/serviceRoutes.ts";
import { serveTableSockets } from "../../../../node/src/http/routes/tableSocket.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { listenLocally } from "../../../support/servers.ts";
import { fixture } from "../fixture.ts";

async function serve(store = loneStore()) {
  const streams = new Set<() => void>();
  const subscribe: typeof store.subscribe = (listener) => {
    const stop = store.subscribe(listener);
    streams.add(listener);
    return () => [stop(), streams.delete(listener)];
  };
  const parts = fixture({ store: { ...store, subscribe } });
  const app = createApp(parts);
  const sockets = serveTableSockets(app.fetch, 2);
  const server = createServer({ shouldUpgradeCallback: createTableRequestMatcher(parts.services) });
  const findClient = createClientFinder(["127.0.0.1"]);
  server.on("upgrade", (request) => recordClientAddress(request, findClient));
  server.on("upgrade", sockets.accept);
  const port = await listenLocally(server);
  const open = (from = "10.0.0.1") =>
    new WebSocket(`ws://127.0.0.1:${port}/flags`, { headers: { "x-forwarded-for": from } });
  return { app, sockets, streams, open };
}

test("a WebSocket client gets the table and then its changes, and its stream is released when it disconnects", async () => {
  const { app, open, streams } = await serve();
  const messages: unknown[] = [];
  const client = open().on("message", (data) => messages.push(JSON.parse(String(data))));
  await once(client, "open");
  const body = JSON.stringify({ on: true });
  expect((await app.request("/flags/dark", { method: "PUT", body })).ok).toBe(true);
  await expect
    .poll(() => messages)
    .toMatchObject([
      { event: "state", rows: {} },
      { event: "change", id: expect.any(Number), changes: [{ id: "dark" }] },
    ]);
  client.terminate();
  await expect.poll(() => streams.size).toBe(0);
});

test("a state of many pieces is one message", async () => {
  const { app, open } = await serve();
  const body = JSON.stringify({ on: true });
  for (let nth = 0; nth < 300; nth += 1)
    await app.request(`/flags/${"a".repeat(50)}${nth}`, { method: "PUT", body });
  const client = open();
  const [message] = await once(client, "message");
  client.terminate();
  expect(message.length).toBeGreaterThan(20_000);
  expect(Object.keys(JSON.parse(String(message)).rows)).toHaveLength(300);
});

test("a WebSocket needs the route's permission", async () => {
  const { open, streams } = await serve(loneStore({ rootPassword: "its hash" }));
  const [error] = await once(open(), "error");
  expect([error.message, streams.size]).toEqual([expect.stringContaining("401"), 0]);
});

test("a WebSocket client beyond the limit is refused, and the connected clients are notified when the node stops", async () => {
  const { open, sockets, streams } = await serve();
  const clients = [open(), open()];
  await Promise.all(clients.map((client) => once(client, "open")));
  expect((await once(open(), "error"))[0].message).toContain("503");
  const codes = Promise.all(clients.map(async (client) => (await once(client, "close"))[0]));
  sockets.close();
  expect(new Set(await codes)).toEqual(new Set([1001]));
  await expect.poll(() => streams.size).toBe(0);
});

test("a client network that holds all streams loses its oldest stream to a client from another network", async () => {
  const { open, sockets } = await serve();
  const oldest = open();
  await once(oldest, "open");
  await once(open(), "open");
  await Promise.all([once(oldest, "close"), once(open("10.0.0.2"), "open")]);
  expect((await once(open("10.0.0.3"), "error"))[0].message).toContain("503");
  sockets.close();
});
