/** The streaming calls of a program behind `connect --namespace`. As in calls.ts, a call that is not listed is refused. */
import { leaderRequest, leaderResponse } from "../../../stateMachine/etcd/concurrencySchema.ts";
import { EtcdError } from "../../../stateMachine/etcd/errors.ts";
import {
  rangeRequest,
  rangeStreamResponse,
  watchRequest,
  watchResponse,
} from "../../../stateMachine/etcd/schema.ts";
import { toBytes } from "../../../store/bytes.ts";
import { observe } from "../observe.ts";
import { rangeStream } from "../rangeStream.ts";
import { type StreamingMethod, streaming, streams } from "../streams.ts";
import { watch } from "../watch.ts";
import { prefixName, stripLeader } from "./calls.ts";
import { getNamespace, prefixRange } from "./keys.ts";

const translated: Readonly<Record<string, StreamingMethod>> = {
  "etcdserverpb.KV/RangeStream": streaming(rangeRequest, rangeStreamResponse, (call, responses) => {
    const prefix = getNamespace(call);
    const handler = rangeStream(call, responses, prefix);
    return { ...handler, receive: (request) => handler.receive(prefixRange(prefix, request)) };
  }),
  "etcdserverpb.Watch/Watch": streaming(watchRequest, watchResponse, (call, responses) => {
    const prefix = getNamespace(call);
    // One revision may have a million events, so the watch removes the prefix while it builds them in steps.
    const handler = watch(call, responses, prefix);
    return {
      ...handler,
      receive({ create_request: created, ...request }) {
        // As in etcd, an empty key stands for the first possible key.
        const create_request =
          created && prefixRange(prefix, { ...created, key: toBytes(created.key || "\0") });
        handler.receive({ ...request, create_request });
      },
    };
  }),
  "v3electionpb.Election/Observe": streaming(leaderRequest, leaderResponse, (call, responses) => {
    const prefix = getNamespace(call);
    const handler = observe(call, {
      send: (response) => responses.send(stripLeader(prefix, response)),
      end: responses.end,
    });
    return { ...handler, receive: (request) => handler.receive(prefixName(prefix, request)) };
  }),
};

const withoutKeys = ["etcdserverpb.Lease/LeaseKeepAlive", "grpc.health.v1.Health/Watch"];

function refuse(): never {
  throw new EtcdError("outsideNamespace");
}

export const namespaceStreams: Readonly<Record<string, StreamingMethod>> = Object.fromEntries(
  Object.entries(streams).map(([path, ordinary]) => [
    path,
    translated[path] ?? (withoutKeys.includes(path) ? ordinary : { ...ordinary, open: refuse }),
  ]),
);
