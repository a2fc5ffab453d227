/** The streaming calls of etcd's API. gRPC and the JSON gateway share them. */

import { leaderRequest, leaderResponse } from "../../stateMachine/etcd/concurrencySchema.ts";
import { snapshotRequest, snapshotResponse } from "../../stateMachine/etcd/maintenanceSchema.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import type { Call } from "./context.ts";
import { healthRequest, healthResponse, watchHealth } from "./health.ts";
import { keepAlive } from "./keepAlive.ts";
import { observe } from "./observe.ts";
import { rangeStream } from "./rangeStream.ts";
import { snapshot } from "./snapshot.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";
import { countTokenUse } from "./tokens.ts";
import { watch } from "./watch.ts";

export type StreamingMethod = {
  readonly request: Message<unknown>;
  readonly response: Message<unknown>;
  /** The call ends when `call.signal` is aborted. */
  readonly open: (call: Call, responses: ResponseStream<unknown>) => StreamHandler<unknown>;
};

export function streaming<Request, Response>(
  request: Message<Request>,
  response: Message<Response>,
  open: (call: Call, responses: ResponseStream<Response>) => StreamHandler<Request>,
): StreamingMethod {
  return { request, response, open: open as StreamingMethod["open"] };
}

export const streams: Readonly<Record<string, StreamingMethod>> = {
  "etcdserverpb.KV/RangeStream": streaming(
    schema.rangeRequest,
    schema.rangeStreamResponse,
    rangeStream,
  ),
  "etcdserverpb.Watch/Watch": streaming(schema.watchRequest, schema.watchResponse, watch),
  "etcdserverpb.Lease/LeaseKeepAlive": streaming(
    schema.leaseKeepAliveRequest,
    schema.leaseKeepAliveResponse,
    keepAlive,
  ),
  "etcdserverpb.Maintenance/Snapshot": streaming(snapshotRequest, snapshotResponse, snapshot),
  "v3electionpb.Election/Observe": streaming(leaderRequest, leaderResponse, observe),
  "grpc.health.v1.Health/Watch": streaming(healthRequest, healthResponse, watchHealth),
};

/** The streaming calls that end by themselves. */
export const finiteStreams: ReadonlySet<string> = new Set([
  "etcdserverpb.KV/RangeStream",
  "etcdserverpb.Maintenance/Snapshot",
]);

/** @returns null if the node cannot accept the call now; the client was sent the error */
export function openStreamHandler(
  { open }: StreamingMethod,
  call: Call,
  responses: ResponseStream<unknown>,
): StreamHandler<unknown> | null {
  try {
    return withTokenUse(call, open(call, responses));
  } catch (error) {
    responses.end(error);
    return null;
  }
}

/** A stream's requests keep its token in use. A check can cost more than a request, so there is at most one a second. */
function withTokenUse(call: Call, handler: StreamHandler<unknown>): StreamHandler<unknown> {
  let countedSecond = -1;
  return {
    ...handler,
    receive(request) {
      const second = Math.floor(call.service.timeMs() / 1_000);
      if (second !== countedSecond) countTokenUse(call);
      countedSecond = second;
      return handler.receive(request);
    },
  };
}
