import { once } from "node:events";
import { connect } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ResponseConsumer } from "../../../../node/src/http/etcd/context.ts";
import { createResponseBudget } from "../../../../node/src/http/etcd/responseBudget.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { host, start } from "../wire.ts";

const limits = { bytesMax: 10, waitingMax: 2, stallTimeoutMs: 60_000 };
const { signal: never } = new AbortController();

/** @param progress returns the client's progress each time that it is checked */
function stubConsumer(progress: () => number | null = () => null) {
  let onDone = (): void => undefined;
  const consumer: ResponseConsumer & { isDisconnected: boolean } = {
    isDisconnected: false,
    progress,
    disconnect() {
      consumer.isDisconnected = true;
      onDone();
    },
    onFinished(leave) {
      onDone = leave;
    },
  };
  return { consumer, leave: () => onDone() };
}

test("a response waits until earlier responses have freed enough of the memory budget", async () => {
  const budget = createResponseBudget(limits);
  const [first, second, large, small] = [
    stubConsumer(),
    stubConsumer(),
    stubConsumer(),
    stubConsumer(),
  ];
  expect(budget.acquire(first.consumer, 5, never)).toBeNull();
  expect(budget.acquire(second.consumer, 5, never)).toBeNull();
  const started: string[] = [];
  const begins = [
    budget.acquire(large.consumer, 6, never)?.then(() => started.push("large")),
    budget.acquire(small.consumer, 1, never)?.then(() => started.push("small")),
  ];
  first.leave();
  await new Promise(setImmediate);
  expect(started).toEqual([]);
  second.leave();
  await Promise.all(begins);
  expect(started).toEqual(["large", "small"]);
});

test("a single response may be larger than the whole memory budget", () => {
  expect(createResponseBudget(limits).acquire(stubConsumer().consumer, 100, never)).toBeNull();
});

test("a response is refused with the reason if its wait for memory is aborted, or too many responses are queued before it", async () => {
  const budget = createResponseBudget(limits);
  const first = stubConsumer();
  void budget.acquire(first.consumer, 10, never);
  const [gone, staying] = [new AbortController(), stubConsumer()];
  const aborted = budget.acquire(stubConsumer().consumer, 1, gone.signal);
  const waits = budget.acquire(staying.consumer, 10, never);
  await expect(budget.acquire(stubConsumer().consumer, 1, never)).rejects.toThrow(
    "other large responses",
  );
  gone.abort();
  await expect(aborted).rejects.toThrow("other large responses");
  first.leave();
  await waits;
});

test("an idle reader is disconnected while other responses wait, and a reader that makes progress is not", async () => {
  const budget = createResponseBudget({ ...limits, stallTimeoutMs: 20 });
  let taken = 0;
  const reading = stubConsumer(() => {
    taken += 1;
    return taken;
  });
  const [unanswered, idle] = [stubConsumer(), stubConsumer(() => 7)];
  for (const { consumer } of [reading, unanswered, idle]) void budget.acquire(consumer, 3, never);
  await budget.acquire(stubConsumer().consumer, 4, never);
  expect([reading, unanswered, idle].map(({ consumer }) => consumer.isDisconnected)).toEqual([
    false,
    false,
    true,
  ]);
});

/** A server with 12 keys of 1 MiB each, from "a" on. */
async function startFilledServer() {
  const options = { limits: { ...httpLimits, checkMs: 5 } };
  const { server, counted } = await start({ store: loneStore() }, options);
  const url = `http://${host}:${server.port}`;
  const ask = async (path: string, body: object) => {
    const response = await fetch(`${url}/v3/kv/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    return (await response.arrayBuffer()).byteLength;
  };
  const value = Buffer.alloc(1_048_576, "x").toString("base64");
  for (let at = 0; at < 12; at += 1) {
    await ask("put", { key: Buffer.of(97 + at).toString("base64"), value });
  }
  return { url, ask, counted };
}

/** Together these clients request more than the budget allows. */
const four = Array.from({ length: 4 }, (_, at) => at);

test("many clients that read large ranges as JSON all get their responses", async () => {
  const { ask, counted } = await startFilledServer();
  const lengths = await Promise.all(
    four.map(() => ask("range", { key: "YQ==", range_end: "eg==" })),
  );
  expect(Math.min(...lengths)).toBeGreaterThan(16 * 1_048_576);
  expect(counted.filter((name) => name.startsWith("http_connections"))).toEqual([]);
});

test("many clients that read large ranges over gRPC all get their responses", async () => {
  const { url } = await startFilledServer();
  const read = async () => {
    const session = connect(url);
    onTestFinished(() => session.destroy());
    const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Range" };
    const call = session.request({ ...headers, "content-type": "application/grpc" });
    const trailers = once(call, "trailers");
    let length = 0;
    call.on("data", (piece: Buffer) => {
      length += piece.length;
    });
    call.end(Buffer.from("\0\0\0\0\x06\n\x01a\x12\x01z"));
    const [{ "grpc-status": status }] = await trailers;
    return { status, isWhole: length > 12 * 1_048_576 };
  };
  const responses = await Promise.all(four.map(read));
  expect(responses).toEqual(four.map(() => ({ status: "0", isWhole: true })));
});

test("a client that trickles gives way to a waiting response after five minutes", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const budget = createResponseBudget(limits);
  const { consumer } = stubConsumer(() => performance.now());
  void budget.acquire(consumer, 10, never);
  const waits = budget.acquire(stubConsumer().consumer, 10, never);
  vi.advanceTimersByTime(280_000);
  expect(consumer.isDisconnected).toBe(false);
  vi.advanceTimersByTime(20_000);
  expect(consumer.isDisconnected).toBe(true);
  await waits;
});
