import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import type { WatchOptions } from "../../../node/client/watch.ts";
import type { flags } from "../../../node/src/services/flags/index.ts";
import { a, b, problem, stubMembers } from "./members.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const [dark, light] = [1, 2].map((version) => ({ on: true, percent: 100, version }));
const stateEvent = (revision: number, rows: object): string =>
  `event: state\nid: ${revision}\ndata: ${JSON.stringify({ rows })}\n\n`;
const changeEvent = (revision: number, id: string, row: object | null): string =>
  `event: change\nid: ${revision}\ndata: ${JSON.stringify({ changes: [{ id, row }] })}\n\n`;

/** A stream of this text in pieces. After that it ends, or stays open without data. */
function streamResponse(text: string, { ends = true } = {}): () => Response {
  const bytes = new TextEncoder().encode(text);
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      for (let at = 0; at < bytes.length; at += 7) controller.enqueue(bytes.slice(at, at + 7));
      if (ends) controller.close();
    },
  });
  return () => new Response(body, { headers: { "content-type": "text/event-stream" } });
}

function startWatch(responders: Parameters<typeof stubMembers>[0], options: WatchOptions = {}) {
  const cluster = stubMembers(responders);
  const client = createClient({ members: Object.keys(responders), fetch: cluster.fetch });
  const changes = client.service<typeof flags>().watch("GET /flags", options);
  const next = async () => {
    const { value } = await changes.next();
    return value && { ...value, rows: Object.fromEntries(value.rows) };
  };
  return { changes, next, asked: cluster.asked };
}

test("a watch yields the table, then each change, and resumes at the next member", async () => {
  const first = streamResponse(
    `${stateEvent(5, { dark, ü: light })}: alive\n\n${changeEvent(7, "dark", null)}: alive\nid: 8\n\n`,
  );
  const second = streamResponse(changeEvent(9, "dark", light ?? null), { ends: false });
  const { next, asked, changes } = startWatch({ [a]: [first], [b]: [second] });
  const [was, is] = [
    { id: "dark", row: dark },
    { id: "ü", row: light },
  ];
  expect(await next()).toEqual({ revision: 5, rows: { dark, ü: light }, changes: [was, is] });
  const gone = [{ id: "dark", row: null }];
  expect(await next()).toEqual({ revision: 7, rows: { ü: light }, changes: gone });
  expect(await next()).toMatchObject({ revision: 9, rows: { dark: light, ü: light } });
  expect(asked.map(({ headers }) => headers.get("last-event-id"))).toEqual([null, "8"]);
  await changes.return();
});

test("a watch that is sent the whole table again yields only the rows that differ", async () => {
  const first = streamResponse(stateEvent(5, { dark, light }));
  const second = streamResponse(stateEvent(90, { dark, light }) + stateEvent(99, { dark: light }), {
    ends: false,
  });
  const { next, changes } = startWatch({ [a]: [first], [b]: [second] });
  await next();
  const others = [
    { id: "light", row: null },
    { id: "dark", row: light },
  ];
  expect(await next()).toEqual({ revision: 99, rows: { dark: light }, changes: others });
  await changes.return();
});

test("watched rows may contain any characters", async () => {
  const name = "\u2028 \u2029 \u0085 \r";
  const { next, changes } = startWatch({ [a]: [streamResponse(stateEvent(5, { [name]: dark }))] });
  expect(await next()).toMatchObject({ rows: { [name]: dark } });
  await changes.return();
});

test("parsing a large table takes linear work", async () => {
  const text = stateEvent(5, { dark: "x".repeat(70_000) });
  const { next, changes } = startWatch({ [a]: [streamResponse(text)] });
  const split = vi.spyOn(String.prototype, "split");
  await next();
  const characters = split.mock.contexts.reduce<number>((sum, of) => sum + String(of).length, 0);
  split.mockRestore();
  expect(characters).toBeLessThan(10 * text.length);
  await changes.return();
});

test("a watch yields an empty table too", async () => {
  const { next, changes } = startWatch({ [a]: [streamResponse(stateEvent(1, {}))] });
  expect(await next()).toEqual({ revision: 1, rows: {}, changes: [] });
  await changes.return();
});

test("a watch reconnects after 25 s without data", async () => {
  const first = streamResponse(stateEvent(5, { dark }), { ends: false });
  const { next, asked, changes } = startWatch({
    [a]: [first],
    [b]: [streamResponse(stateEvent(6, {}))],
  });
  await next();
  const following = next();
  await vi.advanceTimersByTimeAsync(24_999);
  expect(asked).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(1);
  expect(await following).toMatchObject({ revision: 6, rows: {} });
  await changes.return();
});

test("a permission error ends a watch", async () => {
  const denied = () => problem(403, "command.denied");
  const { next } = startWatch({ [a]: [streamResponse(stateEvent(5, {}))], [b]: [denied] });
  await next();
  await expect(next()).rejects.toMatchObject({ code: "command.denied" });
});

/** What a browser gets in place of the status 503. */
function refusedStream(): Response {
  const headers = { "content-type": "text/event-stream", "x-refused-status": "503" };
  return new Response("retry: 1000\n", { headers });
}

test("a refusal in the form of a stream causes failover, backoff and finally a timeout", async () => {
  const { next, asked } = startWatch({ [a]: [refusedStream], [b]: [refusedStream] });
  const failure = next().catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(await failure).toMatchObject({ message: expect.stringContaining("the status 503") });
  expect(asked.slice(0, 2).map(({ member }) => member)).toEqual([a, b]);
  expect(asked.length).toBeLessThan(50);
});

test("a watch reports an outage and its end, but not a quick move to another member", async () => {
  let isDown = true;
  const later = streamResponse(stateEvent(7, { light }), { ends: false });
  const onReconnecting = vi.fn();
  const { next, changes } = startWatch(
    {
      [a]: [streamResponse(stateEvent(5, { dark })), refusedStream],
      [b]: [streamResponse(stateEvent(6, {})), () => (isDown ? refusedStream() : later())],
    },
    { onReconnecting },
  );
  await next();
  await next();
  const following = next();
  await vi.advanceTimersByTimeAsync(2_999);
  expect(onReconnecting.mock.calls).toEqual([]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(onReconnecting.mock.calls).toEqual([[true]]);
  isDown = false;
  await vi.advanceTimersByTimeAsync(5_000);
  expect(await following).toMatchObject({ revision: 7 });
  expect(onReconnecting.mock.calls).toEqual([[true], [false]]);
  await changes.return();
});
