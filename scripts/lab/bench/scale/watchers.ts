/** Opens idle watchers. Each watches a different key, which nobody writes. */
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  watchCreateRequest,
  watchRequest,
  watchResponse,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { pollUntil } from "../../../lib/wait.ts";
import { openGrpc } from "../load/etcd/connection.ts";
import { withPrefix } from "../load/etcd/frames.ts";
import { paths } from "../load/etcd/operations.ts";
import { keyAt } from "./dataset.ts";

export type Watchers = {
  /** @throws Error if a watch was cancelled or its stream has ended */
  requireOpen(): void;
  close(): void;
};

const watchersPerStream = 100;
const createTimeoutMs = 60_000;

/** Resolves once the member has confirmed every watch. */
export async function openWatchers(url: string, count: number): Promise<Watchers> {
  let created = 0;
  let failure: string | null = null;

  function onMessage(message: Buffer): void {
    const response = decode(watchResponse, message);
    if (response.canceled) failure ??= `a watch was cancelled: ${response.cancel_reason}`;
    else if (response.created) created += 1;
  }

  const streams = Array.from({ length: Math.ceil(count / watchersPerStream) }, (_, nth) => {
    const connection = openGrpc(new URL(url), paths.watch);
    const first = nth * watchersPerStream;
    const length = Math.min(watchersPerStream, count - first);
    const requests = Array.from({ length }, (_, offset) => encodeWatchRequest(first + offset));
    connection.stream(Buffer.concat(requests), onMessage, () => {
      failure ??= "a stream of watches has ended";
    });
    return connection;
  });
  const watchers: Watchers = {
    requireOpen() {
      if (failure !== null) throw new Error(failure);
    },
    close() {
      for (const stream of streams) stream.close();
    },
  };
  await pollUntil(() => created === count || failure !== null, createTimeoutMs);
  if (created === count) return watchers;
  watchers.close();
  throw new Error(failure ?? `only ${created} of ${count} watches were confirmed in time`);
}

function encodeWatchRequest(index: number): Buffer {
  const create_request = create(watchCreateRequest, { key: keyAt(index) });
  return withPrefix(encode(watchRequest, create(watchRequest, { create_request })));
}
