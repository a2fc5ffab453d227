/** Ordinary requests over HTTP/2, as browsers, curl and proxies send them. */
import { once } from "node:events";
import { connect, constants, type IncomingHttpHeaders } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { type HttpLimits, httpLimits } from "../../../node/src/http/server.ts";
import { patience } from "./etcd/client.ts";
import { host, start } from "./wire.ts";

async function open(limits: Partial<HttpLimits> = {}) {
  const started = await start({}, { limits: { ...httpLimits, ...limits } });
  const session = connect(`http://${host}:${started.server.port}`);
  onTestFinished(() => session.destroy());
  const begin = (method: string, path: string, headers = {}) =>
    session.request({ ":method": method, ":path": path, ...headers }).on("error", () => undefined);
  async function ask(method: string, path: string, body?: string, headers = {}) {
    const stream = begin(method, path, headers);
    if (body !== undefined) stream.end(body);
    const [head] = (await once(stream, "response")) as [IncomingHttpHeaders];
    return { head, text: Buffer.concat(await stream.toArray()).toString() };
  }
  return { ...started, begin, ask };
}

const key = btoa("k");
const largePut = JSON.stringify({ key, value: btoa("x".repeat(500_000)) });
const watchBody = JSON.stringify({ create_request: { key } });

test("routes respond over HTTP/2 as they do over HTTP/1.1, with concurrent requests on one connection", async () => {
  const { ask } = await open();
  const [raised, missing, head] = await Promise.all([
    ask("POST", "/increment", '{"by":2}', { "content-type": "application/json" }),
    ask("GET", "/nowhere"),
    ask("HEAD", "/health"),
  ]);
  expect(JSON.parse(raised.text)).toMatchObject({ value: 2 });
  expect(missing.head).toMatchObject({
    ":status": 404,
    "content-type": expect.stringContaining("problem"),
  });
  expect(head).toMatchObject({ head: { ":status": 200 }, text: "" });
});

test("a request that the server cannot parse is refused with the reason", async () => {
  const { ask } = await open();
  const { head, text } = await ask("FOO", "/status", "");
  expect(head[":status"]).toBe(400);
  expect(JSON.parse(text)).toMatchObject({ code: "request.malformed" });
});

test.each([{}, { "content-length": largePut.length }])(
  "bodies larger than the flow-control windows can be sent and received, with the headers %o",
  async (headers) => {
    const { ask } = await open();
    expect((await ask("POST", "/v3/kv/put", largePut, headers)).head[":status"]).toBe(200);
    const { text } = await ask("POST", "/v3/kv/range", JSON.stringify({ key }));
    expect(JSON.parse(text)).toMatchObject({ kvs: [JSON.parse(largePut)] });
  },
);

test("a watch receives changes until its client resets the stream", async () => {
  const { ask, begin, server } = await open();
  const watch = begin("POST", "/v3/watch").end(watchBody);
  expect(String(await once(watch, "data"))).toContain('"created":true');
  const event = once(watch, "data");
  await ask("POST", "/v3/kv/put", JSON.stringify({ key }));
  expect(String(await event)).toContain('"events"');
  expect(server.calls.watching().calls).toBe(1);
  watch.close(constants.NGHTTP2_CANCEL);
  await expect.poll(() => server.calls.watching().calls, patience).toBe(0);
});

test("a body that is too large is refused before it has arrived", async () => {
  const { begin } = await open({ lingerMs: 100 });
  const stream = begin("POST", "/v3/kv/put", { "content-length": 60_000_000 });
  stream.write("{");
  const [head] = (await once(stream, "response")) as [IncomingHttpHeaders];
  expect(head[":status"]).toBeGreaterThanOrEqual(400);
  await once(stream.resume(), "end");
  await expect.poll(() => stream.closed, patience).toBe(true);
  expect(stream.rstCode).toBe(constants.NGHTTP2_NO_ERROR);
});

test("a client that does not read its response loses that stream, and no other", async () => {
  const { ask, begin, counted } = await open({ readTimeoutMs: 50, checkMs: 10 });
  await ask("POST", "/v3/kv/put", largePut);
  const unread = begin("POST", "/v3/kv/range").end(JSON.stringify({ key }));
  await expect.poll(() => counted, patience).toContain("http_connections_dropped_total stalled");
  await expect.poll(() => unread.rstCode, patience).toBe(constants.NGHTTP2_INTERNAL_ERROR);
  expect((await ask("GET", "/health")).head[":status"]).toBe(200);
});

test("open HTTP/2 requests are limited like connections, and the oldest request is reset", async () => {
  const { ask, begin } = await open({ connectionsMax: 2 });
  const [oldest, other] = [0, 1].map(() => begin("POST", "/v3/watch").end(watchBody).resume());
  expect((await ask("GET", "/health")).head[":status"]).toBe(200);
  await expect.poll(() => oldest?.closed, patience).toBe(true);
  expect(other?.closed).toBe(false);
});
