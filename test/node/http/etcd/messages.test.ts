/** Messages that arrive in pieces, from clients that complete them and from clients that do not. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { toFailure } from "../../../../node/src/http/etcd/context.ts";
import { createMessageReader, frameMessage } from "../../../../node/src/http/etcd/messages.ts";
import { createSendBacklog } from "../../../../node/src/http/etcd/sendBacklog.ts";
import {
  createFrameReader,
  encodeFrameHead,
  flags,
  frameBytesMax,
  types,
} from "../../../../node/src/http/http2/frames.ts";
import { close, newStream } from "../../../../node/src/http/http2/stream.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { putRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { seed } from "../../../support/seed.ts";
import { wireFrom } from "../http2/wireFrom.ts";

const kibibyte = 1_024;
const message = frameMessage(
  encode(putRequest, create(putRequest, { value: toBytes("x".repeat(10 * kibibyte)) })),
);
const [half, rest] = [message.subarray(0, 8 * kibibyte), message.subarray(8 * kibibyte)];

/** Returns a function that connects a client to one server, which buffers at most `bytesMax`. */
function createMessageServer(bytesMax: number) {
  const backlog = createSendBacklog(bytesMax);
  return (address: string) => {
    const heard: string[] = [];
    const stream = newStream(1, wireFrom(address));
    const reader = {
      message: () => void heard.push("whole"),
      fail: (error: unknown) => void heard.push(toFailure(error).message),
    };
    const say = createMessageReader(stream, reader, backlog);
    return { heard, say, leave: () => close(stream) };
  };
}

test("a gRPC message is read correctly however it is split into chunks", () => {
  const { say, heard } = createMessageServer(64 * kibibyte)("a");
  const twice = Buffer.concat([message, message]);
  for (let at = 0; at < twice.length; at += 997) say(twice.subarray(at, at + 997));
  expect(heard).toEqual(["whole", "whole"]);
});

test("clients that never complete their messages do not block other writers", () => {
  const connectClient = createMessageServer(64 * kibibyte);
  const greedy = Array.from({ length: 1_000 }, () => connectClient("greedy"));
  const modest = connectClient("modest");
  modest.say(half);
  for (const { say } of greedy) say(half);
  modest.say(rest);
  expect(modest.heard).toEqual(["whole"]);
  const refused = greedy.filter(({ heard }) => heard.length > 0);
  expect(refused.length).toBeGreaterThan(900);
  expect(new Set(refused.flatMap(({ heard }) => heard))).toEqual(
    new Set(["etcdserver: too many requests"]),
  );
  for (const { leave } of greedy) leave();
  const later = Array.from({ length: 6 }, () => connectClient("greedy"));
  for (const { say } of later) say(half);
  for (const { say } of later) say(rest);
  expect(later.map(({ heard }) => heard)).toEqual(later.map(() => ["whole"]));
});

/** Cuts bytes into pieces of these lengths, which are repeated as needed. */
function* cutUp(bytes: Buffer, lengths: readonly number[]): Generator<Buffer> {
  for (let start = 0, count = 0; start < bytes.length; count += 1) {
    const end = start + (lengths[count % lengths.length] ?? 1);
    yield bytes.subarray(start, end);
    start = end;
  }
}

test("messages of any size arrive intact and before the stream's end, however frames and TLS records divide them", async () => {
  const length = (max: number) =>
    fc.oneof(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max }));
  const cuts = fc
    .array(length(frameBytesMax), { maxLength: 4 })
    .map((drawn) => [...drawn, frameBytesMax]);
  const sizes = fc.array(length(200_000), { minLength: 1, maxLength: 4 });
  const property = fc.property(sizes, cuts, cuts, (messageSizes, frameCuts, recordCuts) => {
    const sent = messageSizes.map((size, index) => Buffer.alloc(size - 1, `message ${index}, `));
    const payloads = [...cutUp(Buffer.concat(sent.map(frameMessage)), frameCuts)];
    const frames = payloads.flatMap((payload) => {
      const flagBits = payload === payloads.at(-1) ? flags.endStream : 0;
      return [encodeFrameHead(types.data, flagBits, 1, payload.length), payload];
    });
    const received: string[] = [];
    // A stream that has ended takes no credit from the budget that all connections share.
    const stream = { ...newStream(1, wireFrom("a")), hasReceivedEnd: true };
    const readPiece = createMessageReader(
      stream,
      {
        message: (bytes) => void received.push(Buffer.from(bytes).toString()),
        fail: (error) => expect.unreachable(String(error)),
      },
      createSendBacklog(kibibyte),
    );
    const readRecord = createFrameReader((frame) => {
      readPiece(frame.payload);
      if (frame.flags === flags.endStream) received.push("end");
    });
    for (const record of cutUp(Buffer.concat(frames), recordCuts)) readRecord(record);
    expect(received).toEqual([...sent.map(String), "end"]);
  });
  await fc.assert(property, { seed });
});
