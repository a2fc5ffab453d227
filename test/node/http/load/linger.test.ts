/** Clients that are refused while they are still sending. */
import { once } from "node:events";
import { connect } from "node:net";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { host, increment, json, nextResponse, readUntilClosed, start } from "../wire.ts";

/** Longer than any of these tests takes. */
const longLingerLimits = { ...httpLimits, lingerMs: 60_000 };

/** Runs in a separate thread. In the server's own, it would read before the server can close. */
const sender = `
  const { parentPort, workerData: { url, rounds } } = require("node:worker_threads");
  const body = Buffer.alloc(20 * 1_024 * 1_024, " ");
  const headers = { "content-type": "application/json" };
  const send = async () => {
    const response = await fetch(url, { method: "POST", headers, body });
    return response.status + " " + (await response.text());
  };
  (async () => {
    const answers = [];
    while (answers.length < rounds) answers.push(await send().catch(({ cause }) => String(cause)));
    parentPort.postMessage(answers);
  })();
`;

test.each([
  ["/increment", /^413 .*expected at most 1572864 bytes/],
  ["/increment?forward=true", /^413 .*expected at most 1572864 bytes/],
  ["/login", /^413 .*expected at most 65536 bytes/],
  ["/v3/kv/put", /^413 .*etcdserver: request is too large.*expected at most 2796202 bytes/],
])(
  "fetch always receives the error response when a 20 MiB body is too large for %s",
  async (path, refusal) => {
    const { server } = await start({ store: loneStore() }, { limits: longLingerLimits });
    const workerData = { url: `http://${host}:${server.port}${path}`, rounds: 5 };
    const worker = new Worker(sender, { eval: true, workerData });
    onTestFinished(() => void worker.terminate());
    const [responses] = (await once(worker, "message")) as [readonly string[]];
    expect(responses).toEqual(Array(5).fill(expect.stringMatching(refusal)));
  },
);

test("a client that reads only after sending its whole body receives the error response", async () => {
  const { open } = await start({}, { limits: longLingerLimits });
  const socket = await open();
  const body = Buffer.alloc(20 * 1_024 * 1_024, " ");
  socket.pause();
  socket.write(increment("/increment", [json, `content-length: ${body.length}`]));
  await new Promise((resolve) => socket.write(body, resolve));
  const response = readUntilClosed(socket);
  socket.resume();
  expect(await response).toMatch(/^HTTP\/1\.1 413 /);
});

test("bytes sent after an error response are dropped, not parsed as a request", async () => {
  const { open, asked } = await start({}, { limits: longLingerLimits });
  const socket = await open();
  socket.write(increment("/increment", [json, "content-length: 2000000"]));
  socket.write(Buffer.alloc(2_000_000, " "));
  socket.write(increment("/increment"));
  expect((await readUntilClosed(socket)).match(/HTTP\/1\.1 \d+/g)).toEqual(["HTTP/1.1 413"]);
  expect(asked).toEqual([]);
});

test.each([
  ["sends too much", { lingerBytesMax: 1_000_000 }],
  ["takes too long", { lingerMs: 10 }],
])("a client that %s after an error response is disconnected", async (_how, limits) => {
  const { server } = await start({}, { limits: { ...longLingerLimits, ...limits } });
  // This client stays connected when the server closes. Only a reset ends it.
  const socket = connect({ port: server.port, host, allowHalfOpen: true });
  onTestFinished(() => void socket.destroy());
  const piece = Buffer.alloc(100_000);
  const keepSending = (): void => {
    if (socket.writable) socket.write(piece, keepSending);
  };
  socket.on("error", () => undefined);
  socket.write(increment("/increment", [json, "content-length: 2000000000"]));
  expect(await nextResponse(socket)).toMatch(/^HTTP\/1\.1 413 /);
  const closed = readUntilClosed(socket);
  keepSending();
  await closed;
});
