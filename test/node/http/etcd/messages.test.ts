/** Messages that arrive in pieces, from clients that complete them and from clients that do not. */
import { expect, test } from "vitest";
import { toFailure } from "../../../../node/src/http/etcd/context.ts";
import { createMessageReader, frameMessage } from "../../../../node/src/http/etcd/messages.ts";
import { createSendBacklog } from "../../../../node/src/http/etcd/sendBacklog.ts";
import { close, newStream } from "../../../../node/src/http/http2/stream.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { putRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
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
  const later = Array.from({ length: 7 }, () => connectClient("greedy"));
  for (const { say } of later) say(half);
  for (const { say } of later) say(rest);
  expect(later.map(({ heard }) => heard)).toEqual(later.map(() => ["whole"]));
});
