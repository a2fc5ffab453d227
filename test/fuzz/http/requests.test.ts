/** Requests generated from the routes' parameters: valid, almost valid, and random. */
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runs } from "../support/runs.ts";
import { sendRaw } from "./client.ts";
import { encodeRequest, increments, type Request, requests, routes } from "./requests.ts";
import { expectDocumented, parseResponses, type RawResponse } from "./responses.ts";
import { retryOnTimeout, startTarget } from "./target.ts";

let target: Awaited<ReturnType<typeof startTarget>>;

beforeAll(async () => {
  target = await startTarget();
});
afterAll(() => target.close());

const last = Buffer.from("GET /status HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n");

async function sendRequests(sent: readonly Request[]): Promise<readonly RawResponse[]> {
  return parseResponses(await sendRaw(target.port, [...sent.map(encodeRequest), last]));
}

test("the generated requests cover every route", async () => {
  const list = await retryOnTimeout(() => fetch(`http://127.0.0.1:${target.port}/`));
  const { endpoints } = (await list.json()) as { endpoints: { method: string; path: string }[] };
  const tried = routes.map(({ method, path }) => `${method} ${path}`);
  expect(endpoints.map(({ method, path }) => `${method} ${path}`)).toEqual(tried);
});

const conversations = fc.array(
  fc.array(fc.oneof({ weight: 5, arbitrary: requests }, { weight: 1, arbitrary: increments }), {
    minLength: 1,
    maxLength: 3,
  }),
  { minLength: 1, maxLength: 6 },
);

test("every request gets a documented response, and only increments change the counter", async () => {
  await fc.assert(
    fc.property(conversations, async (sent) => {
      const before = target.applied().length;
      const received = await Promise.all(sent.map(sendRequests));
      for (const responses of received)
        for (const response of responses) expectDocumented(response);
      expect(target.logged()).toEqual([]);

      const applied = target.applied().slice(before);
      expect(applied.filter((by) => !Number.isInteger(by) || by < 1 || by >= 2 ** 31)).toEqual([]);
      const possible = sent.flat().filter(({ method }) => method === "POST").length;
      const acknowledged = received.flat().filter(({ body }) => body.startsWith('{"value":'));
      expect(applied.length).toBeLessThanOrEqual(possible);
      expect(acknowledged.length).toBeLessThanOrEqual(applied.length + countersRead(sent));
      const { status } = await retryOnTimeout(async () => (await sendRequests([]))[0]);
      expect(status).toBe(200);
    }),
    runs(80),
  );
});

/** Reads of the counter also have a value in their response. */
function countersRead(sent: readonly (readonly Request[])[]): number {
  return sent.flat().filter(({ target: to }) => /counter/i.test(to)).length;
}
