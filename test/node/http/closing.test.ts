import { once } from "node:events";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { createBlockingService, host, increment, readUntilClosed, start } from "./wire.ts";

test("closing the server lets a request in flight finish, and closes idle connections immediately", async () => {
  const { service, arrived, letGo } = createBlockingService();
  const { open, server } = await start(service, { drainMs: 60_000 });
  const [busy, idle] = [await open(), await open()];
  idle.write("HEAD /status HTTP/1.1\r\nhost: node\r\n\r\n");
  await once(idle, "data");
  busy.write(increment("/increment"));
  await arrived;
  const idleClosed = once(idle, "close");
  const busyResponse = readUntilClosed(busy);
  const closed = server.close();
  await idleClosed;
  letGo();
  expect(await busyResponse).toMatch(/^HTTP\/1.1 200 .*"value":1/s);
  await closed;
});

test("a closing server refuses new connections", async () => {
  const { service, arrived, letGo } = createBlockingService();
  const { open, server } = await start(service);
  const busy = await open();
  busy.write(increment("/increment"));
  await arrived;
  const closed = server.close();
  const late = connect(server.port, host);
  const [error] = await once(late, "error");
  expect(error).toMatchObject({ code: "ECONNREFUSED" });
  letGo();
  await closed;
});

test("closing the server drops requests that do not finish in time", async () => {
  const { service, arrived } = createBlockingService();
  const { open, server } = await start(service, { drainMs: 50 });
  const busy = await open();
  busy.write(increment("/increment"));
  await arrived;
  const received = readUntilClosed(busy);
  await server.close();
  expect(await received).toBe("");
});

test("closing the server twice is harmless", async () => {
  const { server } = await start();
  await Promise.all([server.close(), server.close()]);
});
