/** The calls of `bench --scale`, against a small store on Node's HTTP/2 server, which enforces flow control. */
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { create } from "../../../../../node/src/stateMachine/etcd/message.ts";
import {
  keyValue,
  putRequest,
  rangeRequest,
  rangeResponse,
  txnRequest,
} from "../../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../../node/src/stateMachine/etcd/wire.ts";
import type { Bytes } from "../../../../../node/src/store/bytes.ts";
import { prefixBytes, withPrefix } from "../../../../../scripts/lab/bench/load/etcd/frames.ts";
import { paths } from "../../../../../scripts/lab/bench/load/etcd/operations.ts";
import { createDataset, keyAt } from "../../../../../scripts/lab/bench/scale/dataset.ts";
import {
  listPages,
  loadKeys,
  overwriteKeys,
  spreadEvenly,
  verifyPages,
} from "../../../../../scripts/lab/bench/scale/storeCalls.ts";

type Refusal = readonly [status: number, message: string];

// Its transactions are larger than HTTP/2's first window, and its second page is not full.
const dataset = createDataset({ keys: 510, valueBytes: 5_000, overwrites: 30 });
const pages = [0, 1];

function execute(values: Map<Bytes, Bytes>, path: string, message: Buffer): Uint8Array {
  if (path === paths.range) {
    const { key: from, range_end: to, limit } = decode(rangeRequest, message);
    const found = [...values]
      .filter(([key]) => key >= from && key < to)
      .sort(([a], [b]) => (a < b ? -1 : 1));
    const kvs = found.slice(0, limit).map(([key, value]) => create(keyValue, { key, value }));
    return encode(rangeResponse, create(rangeResponse, { kvs }));
  }
  const puts =
    path === paths.put
      ? [decode(putRequest, message)]
      : decode(txnRequest, message).success.flatMap((each) => each.request_put ?? []);
  for (const { key, value } of puts) values.set(key, value);
  return new Uint8Array();
}

/** @param refusals the responses to the first calls */
async function startStore(refusals: Refusal[] = []) {
  const values = new Map<Bytes, Bytes>();
  const server = createServer();
  onTestFinished(() => void server.close());
  server.on("sessionError", () => undefined);
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    const chunks: Buffer[] = [];
    stream.on("error", () => undefined);
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    stream.on("end", () => {
      if (stream.destroyed || stream.aborted) return;
      const [status, text] = refusals.shift() ?? [0, ""];
      const trailers = { "grpc-status": status, "grpc-message": encodeURIComponent(text) };
      if (status !== 0) return stream.respond(trailers, { endStream: true });
      const message = Buffer.concat(chunks).subarray(prefixBytes);
      stream.respond({}, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers(trailers));
      stream.end(withPrefix(execute(values, String(headers[":path"]), message)));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const repeats: string[] = [];
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { values, repeats, url, onRetry: (reason: string) => repeats.push(reason) };
}

test("verification passes only if every key has the value that was written last", async () => {
  const store = await startStore();
  await loadKeys(store, dataset);
  expect(store.values.size).toBe(dataset.keys);
  await expect(verifyPages(store, dataset, pages)).rejects.toThrow("does not have the value");

  await overwriteKeys(store, dataset);
  await verifyPages(store, dataset, pages);
  await listPages(store, dataset, pages);

  store.values.delete(keyAt(509));
  await expect(verifyPages(store, dataset, pages)).rejects.toThrow(`${keyAt(509)} is missing`);
  await expect(listPages(store, dataset, pages)).rejects.toThrow(`${keyAt(509)} is missing`);
});

test("calls that a busy member rejects are retried and reported", async () => {
  const store = await startStore([
    [14, "etcdserver: leader changed"],
    [8, "etcdserver: too many requests"],
  ]);
  await loadKeys(store, dataset);
  expect(store.values.size).toBe(dataset.keys);
  expect(store.repeats.toSorted()).toEqual([
    "etcdserver: leader changed",
    "etcdserver: too many requests",
  ]);
});

test("a full store ends the loading with the store's own message", async () => {
  const store = await startStore([[8, "etcdserver: mvcc: database space exceeded"]]);
  await expect(loadKeys(store, dataset)).rejects.toThrow("mvcc: database space exceeded");
  expect(store.repeats).toEqual([]);
});

test("sampled pages come from the middle of equally sized key ranges", () => {
  expect(spreadEvenly(4, 200)).toEqual([25, 75, 125, 175]);
  expect(spreadEvenly(10, 3)).toEqual([0, 1, 2]);
});
