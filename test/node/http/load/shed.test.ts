/** Load shedding: what a server at its call limit does, over a real port. */
import { expect, onTestFinished, test } from "vitest";
import { overloaded } from "../../../../node/src/runtime/calls/calls.ts";
import { createBlockingService, increment, nextResponse, readUntilClosed, start } from "../wire.ts";

const oneCall = { callsMin: 1, callsInitial: 1, callsMax: 1, targetMs: 1_000, intervalMs: 1_000 };
const refusal = /^HTTP\/1\.1 503 .*"code":"overloaded".*"outcome":"definite"/s;
const get = (path: string) => `GET ${path} HTTP/1.1\r\nhost: node\r\n\r\n`;

/** A server with one increment in flight, which is its limit. */
async function startSaturatedServer() {
  const { service, arrived, letGo } = createBlockingService();
  const server = await start(service, { callLimits: oneCall });
  const first = await server.open();
  first.write(increment("/increment"));
  await arrived;
  return { ...server, first, letGo };
}

test("an increment at an overloaded node is refused with Retry-After", async () => {
  const { open, first, letGo } = await startSaturatedServer();
  for (const target of ["/increment", "/increment?forward=false"]) {
    const socket = await open();
    socket.write(increment(target));
    const response = await nextResponse(socket);
    expect(response).toMatch(refusal);
    expect(response).toMatch(/^retry-after: [123]\r$/im);
    expect(response).toMatch(/^content-type: application\/problem\+json\r$/im);
  }
  letGo();
  expect(await nextResponse(first)).toMatch(/^HTTP\/1\.1 200 /);
});

test("an increment at an overloaded node is refused before its body arrives", async () => {
  const { open, letGo } = await startSaturatedServer();
  const socket = await open();
  socket.write("POST /increment HTTP/1.1\r\nhost: node\r\ncontent-length: 60000\r\n\r\n{");
  expect(await nextResponse(socket)).toMatch(refusal);
  letGo();
});

test("a request is refused if the node becomes overloaded while its body arrives", async () => {
  const { service, arrived, letGo } = createBlockingService();
  const { open, asked } = await start(service, { callLimits: oneCall });
  const slow = await open();
  slow.write(
    "POST /increment HTTP/1.1\r\nhost: node\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n{",
  );
  const first = await open();
  first.write(increment("/increment"));
  await arrived;
  slow.write('"by": 1}');
  expect(await nextResponse(slow)).toMatch(refusal);
  expect(asked.filter(([call]) => call === "command")).toEqual([]);
  letGo();
});

test("status, health, metrics and local reads are served at an overloaded node", async () => {
  const { open, letGo } = await startSaturatedServer();
  const socket = await open();
  socket.write(increment("/increment"));
  await nextResponse(socket);
  const paths = ["/status", "/health", "/metrics", "/members", "/counter?consistency=local"];
  for (const path of paths) {
    socket.write(get(path));
    expect(await nextResponse(socket)).toMatch(/^HTTP\/1\.1 200 /);
  }
  letGo();
});

test("reads have their own concurrency limit, separate from writes", async () => {
  const { open, letGo } = await startSaturatedServer();
  const socket = await open();
  socket.write(get("/counter"));
  expect(await nextResponse(socket)).toMatch(/^HTTP\/1\.1 200 /);
  letGo();
});

test("a linearizable read over the limit is refused, and a local read is not", async () => {
  const waiting = Promise.withResolvers<never>();
  const arrived = Promise.withResolvers<void>();
  const { open } = await start(
    {
      query: async (consistency) => {
        if (consistency === "local") return { status: 200, value: 1 } as never;
        arrived.resolve();
        return waiting.promise;
      },
    },
    { callLimits: oneCall },
  );
  const first = await open();
  first.write(get("/counter"));
  await arrived.promise;
  const second = await open();
  for (const path of ["/counter", "/counter?consistency=linearizable"]) {
    second.write(get(path));
    expect(await nextResponse(second)).toMatch(refusal);
  }
  second.write(get("/counter?consistency=local"));
  expect(await nextResponse(second)).toMatch(/^HTTP\/1\.1 200 /);
  waiting.reject(overloaded("calls"));
});

test("a connection stays usable after many refusals", async () => {
  const { open, first, letGo } = await startSaturatedServer();
  const socket = await open();
  for (let each = 0; each < 20; each++) {
    socket.write(increment("/increment"));
    expect(await nextResponse(socket)).toMatch(refusal);
  }
  letGo();
  await nextResponse(first);
  socket.write(increment("/increment?forward=false", ["connection: close"]));
  const received = readUntilClosed(socket);
  releaseRepeatedly(letGo);
  expect(await received).toMatch(/^HTTP\/1\.1 200 /);
});

/** The service learns of the call only after the server has read it, so this tries repeatedly. */
function releaseRepeatedly(letGo: () => void): void {
  const timer = setInterval(letGo, 1);
  onTestFinished(() => clearInterval(timer));
}

test("responses to shed requests are counted in the metrics like other responses", async () => {
  const { open, counted, letGo } = await startSaturatedServer();
  const socket = await open();
  socket.write(increment("/increment"));
  await nextResponse(socket);
  expect(counted.join("\n")).toMatch(/http_requests_total.*\/increment.*503/);
  letGo();
});
