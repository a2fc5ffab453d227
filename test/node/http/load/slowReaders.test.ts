/** Clients that do not read their responses. */
import { once } from "node:events";
import { expect, test } from "vitest";
import { httpLimits } from "../../../../node/src/http/server.ts";
import type { LogRecord } from "../../../../node/src/runtime/api/evidence.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { createBlockingService, increment, nextResponse, readUntilClosed, start } from "../wire.ts";

const readLog = "GET /log HTTP/1.1\r\nhost: node\r\n\r\n";

/** More than the kernel buffers for a server. */
const megabytes = 8;
const largeLog: Partial<NodeApi> = {
  log: () => ({
    entries: [{ ...entry, content: "x".repeat(megabytes * 1_048_576) }],
    firstIndex: 1,
    lastIndex: 1,
  }),
};
const entry: Omit<LogRecord, "content"> = {
  index: 1,
  term: 1,
  time: 0,
  kind: "command",
  hash: "",
};

async function waitForDrop(reason: string, counted: readonly string[]): Promise<void> {
  await expect.poll(() => counted).toContain(`http_connections_dropped_total ${reason}`);
}

test("a client that pipelines too many requests without reading is disconnected", async () => {
  const { service, arrived } = createBlockingService();
  const limits = { ...httpLimits, pipelinedMax: 8 };
  const { open, counted } = await start(service, { limits });
  const socket = await open();
  socket.write(increment("/increment").repeat(8));
  await arrived;
  expect(counted).toEqual([]);
  socket.write(increment("/increment"));
  expect(await readUntilClosed(socket)).toBe("");
  await waitForDrop("ahead", counted);
  const other = await open();
  other.write("GET /status HTTP/1.1\r\nhost: node\r\n\r\n");
  expect(await nextResponse(other)).toMatch(/^HTTP\/1.1 200/);
});

test("a client that reads its responses may pipeline any number of requests", async () => {
  const limits = { ...httpLimits, pipelinedMax: 8, checkMs: 5, readTimeoutMs: 10 };
  const { open, counted } = await start({}, { limits });
  const socket = await open();
  for (let round = 1; round <= 20; round += 1) {
    socket.write(increment("/increment").repeat(8));
    let responseCount = 0;
    while (responseCount < 8)
      responseCount += (await nextResponse(socket)).split("HTTP/1.1 200").length - 1;
  }
  expect(counted.filter((name) => name.startsWith("http_connections"))).toEqual([]);
});

test("a client that does not read a response in time is disconnected", async () => {
  const limits = { ...httpLimits, readTimeoutMs: 40, checkMs: 10 };
  const { open, counted } = await start(largeLog, { limits });
  const [greedy, patient] = [await open(), await open()];
  const closed = once(greedy, "close");
  greedy.pause();
  greedy.write(readLog);
  await waitForDrop("stalled", counted);
  greedy.resume();
  await closed;
  patient.write(increment("/increment"));
  expect(await nextResponse(patient)).toMatch(/^HTTP\/1.1 200/);
});

test("a slow call does not count as a stalled client", async () => {
  const { service, arrived, letGo } = createBlockingService();
  const limits = { ...httpLimits, readTimeoutMs: 1, checkMs: 5 };
  const { open, counted } = await start(service, { limits });
  const [socket, other] = [await open(), await open()];
  socket.write(increment("/increment"));
  await arrived;
  for (let round = 1; round <= 5; round += 1) {
    other.write("GET /status HTTP/1.1\r\nhost: node\r\n\r\n");
    await nextResponse(other);
  }
  letGo();
  expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 200/);
  expect(counted.filter((name) => name.startsWith("http_connections"))).toEqual([]);
});

test("unread response bytes are limited, and the client with the most unread bytes is disconnected", async () => {
  const limits = { ...httpLimits, unsentBytesMax: 20 * 1_048_576, checkMs: 60_000 };
  const { open, counted } = await start(largeLog, { limits });
  const [greedy, modest] = [await open(), await open()];
  const closed = once(greedy, "close");
  greedy.pause();
  modest.pause();
  modest.write(readLog.replace("\r\n\r\n", "\r\nconnection: close\r\n\r\n"));
  greedy.write(readLog.repeat(4));
  await waitForDrop("unsent", counted);
  greedy.resume();
  await closed;
  modest.resume();
  expect((await readUntilClosed(modest)).length).toBeGreaterThan(megabytes * 1_048_576);
  expect(counted.filter((name) => name.endsWith(" unsent"))).toHaveLength(1);
});
