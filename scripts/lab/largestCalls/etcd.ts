/** The largest calls of etcd's API, over gRPC and JSON, for every method that the node implements. */

import { calls } from "../../../node/src/http/etcd/api.ts";
import { paths } from "../../../node/src/http/etcd/gatewayPaths.ts";
import { toJson } from "../../../node/src/http/etcd/json.ts";
import { requestBytesMax } from "../../../node/src/http/etcd/messages.ts";
import { streams } from "../../../node/src/http/etcd/streams.ts";
import type { Message } from "../../../node/src/stateMachine/etcd/message.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { commandBytesMax } from "../../../node/src/stateMachine/limits.ts";
import type { LargeCall } from "./call.ts";
import { hostileTexts } from "./hostileJson.ts";
import { largestMessages } from "./largestMessages.ts";

/** Bytes are a third longer in base64. */
const jsonBytesMax = (requestBytesMax * 4) / 3;

const readOnlyMethods: ReadonlySet<string> = new Set([
  "etcdserverpb.KV/Range",
  "etcdserverpb.KV/RangeStream",
  "etcdserverpb.Watch/Watch",
  "etcdserverpb.Maintenance/Hash",
  "etcdserverpb.Maintenance/HashKV",
  "etcdserverpb.Maintenance/Snapshot",
]);

export function* etcdCalls(): Generator<LargeCall> {
  for (const [path, method] of Object.entries(calls)) {
    yield* generateCalls(path, method.request, method.isBlocking === true);
  }
  for (const [path, { request }] of Object.entries(streams))
    yield* generateCalls(path, request, true);
}

function* generateCalls(
  path: string,
  schema: Message<unknown>,
  isEndless: boolean,
): Generator<LargeCall> {
  const common = { method: "POST", changesNothing: readOnlyMethods.has(path), isEndless };
  const jsonPath = Object.keys(paths).find((each) => paths[each] === path);
  const json = { ...common, target: `POST /v3/${jsonPath}`, path: `/v3/${jsonPath}` } as const;
  for (const { shape, make } of largestMessages(schema)) {
    const grpc = { ...common, target: path, path: `/${path}` };
    const encodeProtobuf = (bytes: number) => encode(schema, make(bytes));
    const body = () => shrinkToFit(encodeProtobuf, commandBytesMax);
    yield { ...grpc, protocol: "grpc", shape, body };
    if (jsonPath === undefined) continue;
    const encodeJson = (bytes: number) => Buffer.from(JSON.stringify(toJson(schema, make(bytes))));
    yield { ...json, protocol: "http", shape, body: () => shrinkToFit(encodeJson, jsonBytesMax) };
  }
  if (jsonPath === undefined) return;
  const names = schema.fields.map(({ name }) => name);
  for (const { shape, make } of hostileTexts(names, jsonBytesMax)) {
    yield { ...json, protocol: "http", shape, body: () => Buffer.from(make()) };
  }
}

/** @param make is called with half the size each time, until its result fits into `bytesMax` */
function shrinkToFit(make: (bytes: number) => Uint8Array, bytesMax: number): Uint8Array {
  for (let bytes = bytesMax - 64; ; bytes = Math.floor(bytes / 2)) {
    const body = make(bytes);
    if (body.length <= bytesMax || bytes === 0) return body;
  }
}
