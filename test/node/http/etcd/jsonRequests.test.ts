import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { bodyBytesMax, readJsonRequests } from "../../../../node/src/http/etcd/jsonRequests.ts";
import { type HttpOptions, httpLimits } from "../../../../node/src/http/server.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { host, readUntilClosed, start } from "../wire.ts";

const create = '{"create_request":{"key":"YQ=="}}';

/** Opens a call whose body stays open. */
async function openCall(path: string, first: string, options: Partial<HttpOptions> = {}) {
  const { server, open } = await start({ store: loneStore() }, options);
  const body = request(`http://${host}:${server.port}/v3/${path}`, { method: "POST" });
  onTestFinished(() => void body.destroy());
  body.on("error", () => undefined).write(first);
  const [response] = (await once(body, "response")) as [IncomingMessage];
  const input = createInterface({ input: response }).on("error", () => undefined);
  const lines = input[Symbol.asyncIterator]();
  const next = async (): Promise<unknown> => JSON.parse((await lines.next()).value ?? "null");
  return { body, next, open, status: response.statusCode };
}

test("requests are split at their ends, wherever the chunks end", async () => {
  const requests = ['{"a":{"b":"}\\"{"}}', '{"c":"\\\\"}', "{}"];
  const text = ` ${requests[0]}${requests[1]}\r\n${requests[2]}\n`;
  for (let cut = 1; cut < text.length; cut += 1) {
    const chunks = [text.slice(0, cut), text.slice(cut)].map((part) => Buffer.from(part));
    const client = { address: "", disconnect: () => expect.unreachable() };
    const body = Readable.from(chunks) as IncomingMessage;
    const found: string[] = [];
    for await (const pieces of readJsonRequests(body, client)) found.push(pieces.join(""));
    expect(found).toEqual(requests);
  }
});

test("a watch takes several requests at once, and more while its body stays open", async () => {
  const { body, next } = await openCall("watch", `${create}${create}\n{"progress_request":{}}`);
  expect(await next()).toMatchObject({ result: { created: true } });
  expect(await next()).toMatchObject({ result: { created: true, watch_id: "1" } });
  expect(await next()).toMatchObject({ result: { watch_id: "-1" } });
  body.write('{"cancel_request":{"watch_id":1}}');
  expect(await next()).toMatchObject({ result: { canceled: true, watch_id: "1" } });
});

test("a keep-alive responds to each request, and ends with its body", async () => {
  const { body, next } = await openCall("lease/keepalive", '{"ID":1}');
  expect(await next()).toMatchObject({ result: { ID: "1" } });
  body.end('{"ID":2}');
  expect(await next()).toMatchObject({ result: { ID: "2" } });
  expect(await next()).toBeNull();
});

test("a malformed request ends the requests, and the earlier ones are served, as in etcd", async () => {
  const { next } = await openCall("lease/keepalive", '{"ID":1} junk {"ID":2}');
  expect(await next()).toMatchObject({ result: { ID: "1" } });
  expect(await next()).toBeNull();
});

test("a malformed first request gets 400", async () => {
  expect((await openCall("watch", `junk ${create}`)).status).toBe(400);
});

test("an array of requests is refused whole, and not as incomplete JSON", async () => {
  const { status, next } = await openCall("watch", `[${create}]`);
  expect(status).toBe(400);
  expect(await next()).toMatchObject({ message: "the message: expected an object" });
});

test("a request that is too large gets 413, or ends the stream if that has begun", async () => {
  const large = `{"a":"${"x".repeat(bodyBytesMax)}`;
  expect((await openCall("watch", large)).status).toBe(413);
  const { body, next } = await openCall("watch", create);
  await next();
  body.write(large);
  expect(await next()).toMatchObject({ error: { message: expect.stringContaining("too large") } });
});

test("a stream's body stays open beyond the time limit for a request", async () => {
  const limits = { ...httpLimits, headersMs: 2_000, requestMs: 2_000, checkMs: 20 };
  const { body, next, open } = await openCall("watch", create, { limits });
  await next();
  const later = await open();
  later.write("POST /v3/watch HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\n{");
  expect(await readUntilClosed(later)).toMatch(/^HTTP\/1.1 408/);
  body.write(create);
  expect(await next()).toMatchObject({ result: { created: true, watch_id: "1" } });
});
