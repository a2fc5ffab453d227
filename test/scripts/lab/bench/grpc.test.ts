/** The benchmark's gRPC client, against a server that follows HTTP/2 strictly. */
import { once } from "node:events";
import { createServer, type Http2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  createFrameReader,
  createMessageReader,
  type Frame,
  frame,
} from "../../../../scripts/lab/bench/load/etcd/frames.ts";
import { runEtcdLoad } from "../../../../scripts/lab/bench/load/etcd/load.ts";
import { pauseUntil } from "../../../support/pauses.ts";

const message = Buffer.from([0, 0, 0, 0, 2, 7, 7]);

async function serve(handle: (stream: ServerHttp2Stream, path: string) => void): Promise<string> {
  const server: Http2Server = createServer();
  onTestFinished(() => void server.close());
  server.on("sessionError", () => undefined);
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    expect(headers).toMatchObject({ ":method": "POST", "content-type": "application/grpc" });
    stream.on("error", () => undefined);
    stream.respond({ ":status": 200 }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    handle(stream, String(headers[":path"]));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("frames and messages are parsed however their bytes are split", () => {
  const wire = Buffer.concat([frame(0, 0, 1, message), frame(1, 5, 1, Buffer.alloc(0))]);
  for (let size = 1; size <= wire.length; size++) {
    const [frames, messages]: [Frame[], Buffer[]] = [[], []];
    const readFrames = createFrameReader((each) => frames.push(each));
    const readMessages = createMessageReader((each) => messages.push(each));
    for (let at = 0; at < wire.length; at += size) readFrames(wire.subarray(at, at + size));
    for (let at = 0; at < message.length; at += size) readMessages(message.subarray(at, at + size));
    expect(frames.map(({ type, flags }) => [type, flags])).toEqual([
      [0, 0],
      [1, 5],
    ]);
    expect(messages).toEqual([Buffer.from([7, 7])]);
  }
});

test("each connection sends calls in a loop, and a response without a message counts as a failure", async () => {
  let turn = 0;
  const url = await serve((stream, path) => {
    expect(path).toBe("/etcdserverpb.KV/Txn");
    turn += 1;
    stream.end(turn % 2 === 0 ? message : undefined);
  });
  pauseUntil(() => turn > 20);
  const order = { leader: url, follower: url, connections: 3, seconds: 2 };
  const result = await runEtcdLoad({ ...order, workload: "txn" });
  const answered = Math.round(result.perSecond * result.elapsedSeconds);
  expect(answered).toBeGreaterThan(3);
  expect(Math.abs(answered - result.failed)).toBeLessThanOrEqual(3);
});

test("the next key is put once all watchers have seen the previous key", async () => {
  const watching: ServerHttp2Stream[] = [];
  let puts = 0;
  const url = await serve((stream, path) => {
    if (path === "/etcdserverpb.Watch/Watch") {
      watching.push(stream);
      stream.write(message);
      return;
    }
    puts += 1;
    stream.end(message);
    for (const each of watching) each.write(message);
  });
  pauseUntil(() => puts > 3);
  const order = { leader: url, follower: url, connections: 4, seconds: 0.3 };
  const { perSecond, elapsedSeconds, failed } = await runEtcdLoad({ ...order, workload: "watch" });
  expect(watching).toHaveLength(4);
  expect(failed).toBe(0);
  const seen = Math.round(perSecond * elapsedSeconds);
  expect(seen).toBeGreaterThan(4);
  // One put may still be in progress at the end.
  expect([puts, puts - 1]).toContain(Math.floor(seen / 4));
});
