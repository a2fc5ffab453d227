import { expect, test } from "vitest";
import { runClosedLoop } from "../../../../scripts/lab/bench/load/closedLoop.ts";
import { runOpenLoop } from "../../../../scripts/lab/bench/load/openLoop.ts";
import { runProbe } from "../../../../scripts/lab/bench/load/probe.ts";
import {
  createResponseReader,
  type HttpResponse,
} from "../../../../scripts/lab/bench/load/responses.ts";
import { patienceMs } from "../../../support/patience.ts";
import { pauseUntil } from "../../../support/pauses.ts";
import { serveHttp } from "../../../support/servers.ts";

const wire =
  'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}HTTP/1.1 503 Busy\r\nretry-after: 3\r\ncontent-length: 21\r\n\r\n{"code":"overloaded"}';

test("responses are parsed however their bytes are split", () => {
  for (let size = 1; size <= wire.length; size++) {
    const responses: HttpResponse[] = [];
    const read = createResponseReader((response) => responses.push(response));
    for (let at = 0; at < wire.length; at += size) read(Buffer.from(wire.slice(at, at + size)));
    expect(responses).toEqual([
      { status: 200, retryAfterSeconds: null, body: "{}" },
      { status: 503, retryAfterSeconds: 3, body: '{"code":"overloaded"}' },
    ]);
  }
});

test("a malformed HTTP response is reported", () => {
  const read = createResponseReader(() => undefined);
  expect(() => read(Buffer.from("220 mail\r\ncontent-length: 0\r\n\r\n"))).toThrow("status line");
  expect(() =>
    createResponseReader(() => undefined)(Buffer.from("HTTP/1.1 200 OK\r\n\r\n")),
  ).toThrow("Content-Length");
});

const load = { perSecond: 500, seconds: 0.2, connections: 10, depthMax: 1, timeoutMs: patienceMs };

test("an open loop keeps sending without responses, until all connections are busy", async () => {
  const url = await serveHttp(() => undefined);
  const result = await runOpenLoop({ ...load, urls: [url], depthMax: 3, timeoutMs: 100 });
  // On a busy machine the loop ends a little late.
  expect(result.due).toBeGreaterThanOrEqual(100);
  expect(result.due - result.unsent).toBe(30);
  expect(result.timedOut).toBe(30);
});

test("an open loop counts refusals separately from other responses", async () => {
  let turn = 0;
  const body = '{"code":"overloaded"}';
  const url = await serveHttp((_request, response) => {
    turn += 1;
    const refuses = turn % 2 === 0;
    const headers = refuses ? { "retry-after": "1" } : {};
    response.writeHead(refuses ? 503 : 200, { ...headers, "content-length": body.length });
    response.end(refuses ? body : " ".repeat(body.length));
  });
  const result = await runOpenLoop({ ...load, urls: [url] });
  const sent = result.due - result.unsent;
  expect(sent).toBeGreaterThan(0);
  expect(result.byStatus).toEqual({ 200: Math.ceil(sent / 2), 503: Math.floor(sent / 2) });
  expect([result.shed, result.shedWithRetryAfter]).toEqual([
    Math.floor(sent / 2),
    Math.floor(sent / 2),
  ]);
  expect([result.timedOut, result.cut]).toEqual([0, 0]);
});

test("requests on connections that end are counted as cut off", async () => {
  const url = await serveHttp((request) => request.socket.destroy());
  const result = await runOpenLoop({ ...load, urls: [url] });
  expect(result.cut).toBe(result.due - result.unsent);
  expect(result.cut).toBeGreaterThan(0);
});

test("a closed loop leaves no request in flight", async () => {
  let answered = 0;
  const url = await serveHttp((_request, response) => {
    setImmediate(() => {
      response.writeHead(200, { "content-length": 0 }).end();
      answered += 1;
    });
  });
  // The load lasts until a client has had a response: only then does it send a second request.
  const connections = 4;
  pauseUntil(() => answered > connections);
  const result = await runClosedLoop({
    targets: [{ url, method: "POST", body: null }],
    connections,
    seconds: 0.2,
  });
  expect(result.perSecond).toBeGreaterThan(0);
  const afterwards = answered;
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  expect(answered).toBe(afterwards);
});

test("a probe reports the terms that it saw, and its number of responses", async () => {
  let term = 7;
  const url = await serveHttp((_request, response) => {
    const body = JSON.stringify({ term });
    term = 8;
    response.writeHead(200, { "content-length": Buffer.byteLength(body) }).end(body);
  });
  const result = await runProbe({
    urls: [url],
    perSecond: 50,
    seconds: 0.2,
    timeoutMs: patienceMs,
  });
  expect(result).toMatchObject({ asked: 10, answered: 10, terms: [7, 8] });
  expect(result.latencyMs.p99).toBeGreaterThan(0);
});
