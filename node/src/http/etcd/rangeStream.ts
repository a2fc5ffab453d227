/**
 * etcd's RangeStream: the response of a range in chunks, all at one revision. Only the last chunk has the header, `more`
 * and `count`.
 *
 * The keys are counted first, which fixes the revision. Each chunk is then a read of its own, made when the client has
 * taken the one before. So a slow client holds one chunk and no files, and the stream fails if its revision is compacted
 * or its caller loses the permission or its token.
 */
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { readValues, withoutPrefix } from "../../stateMachine/etcd/keyValues.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import {
  createReadView,
  type ReadView,
  requireStreamable,
  selectChunk,
  toInterval,
} from "../../stateMachine/etcd/range.ts";
import {
  type KeyValue,
  type RangeRequest,
  type RangeResponse,
  type RangeStreamResponse,
  rangeResponse,
} from "../../stateMachine/etcd/schema.ts";
import { type Bytes, keyAfter, noBytes } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { runUnlessCompacted } from "../../store/store.ts";
import { toAbortSignal } from "./callSignal.ts";
import { type Call, createResponseHeader, readInSteps } from "./context.ts";
import { readRange } from "./methods.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";
import { isCredentialValid } from "./tokens.ts";

/** Smaller chunks need no reservation, so a short list never waits for the readers of long ones. */
const reservedBytesMin = 65_536;

/** @param prefix is removed from the keys that are sent */
export function rangeStream(
  call: Call,
  responses: ResponseStream<RangeStreamResponse>,
  prefix: Bytes = noBytes,
): StreamHandler<RangeRequest> {
  let hasRequest = false;
  let wake = (): void => undefined;
  toAbortSignal(call.signal).addEventListener("abort", () => wake());

  async function sendAll(request: RangeRequest): Promise<void> {
    requireStreamable(request);
    const { header, count } = await readRange(call, { ...request, count_only: true });
    const newest = header?.revision ?? 0;
    const revision = request.revision > 0 ? request.revision : newest;
    const more = !request.count_only && request.limit > 0 && count > request.limit;
    const totals = { header: createResponseHeader(call, newest), more, count };
    let limit = more ? request.limit : count;
    if (request.count_only || limit === 0) return send([], totals);
    for (let from = request.key; limit > 0;) {
      const pinned = { ...request, revision, limit };
      const { bytes } = await readPinned(call, pinned, (view) => selectChunk(view, pinned, from));
      const reservation = bytes < reservedBytesMin ? undefined : responses.reserve?.(bytes);
      try {
        await reservation?.ready;
        // The keys are selected again, so that a stream holds none while it waits for memory.
        const kvs = await readPinned(call, pinned, function* (view) {
          const chunk = yield* selectChunk(view, pinned, from);
          yield* readValues(chunk.kvs);
          return chunk.kvs;
        });
        const last = kvs.at(-1);
        if (last === undefined) throw new EtcdError("compacted");
        from = keyAfter(last.key);
        limit -= kvs.length;
        await send(kvs, limit === 0 ? totals : {});
      } finally {
        reservation?.release();
      }
    }
  }

  /** Resolves when the client accepts more. */
  async function send(kvs: readonly KeyValue[], totals: Partial<RangeResponse>): Promise<void> {
    if (call.signal.aborted) throw new EtcdError("deadline");
    const { promise: drained, resolve } = Promise.withResolvers<void>();
    wake = resolve;
    const chunk = { ...totals, kvs: kvs.map((kv) => withoutPrefix(kv, prefix)) };
    if (!responses.send({ range_response: create(rangeResponse, chunk) })) await drained;
  }

  return {
    receive(request) {
      if (hasRequest) return;
      hasRequest = true;
      sendAll(request).then(() => responses.end(), responses.end);
    },
    drained: () => wake(),
    finished() {
      if (!hasRequest) responses.end(new EtcdError("noMessage"));
    },
  };
}

/** Reads at the request's revision, with the rights that the caller has now. */
function readPinned<Value extends object>(
  call: Call,
  { key, range_end, revision }: RangeRequest,
  read: (view: ReadView) => Steps<Value>,
): Promise<Value> {
  return readInSteps(
    call,
    "local",
    function* (rights, store, revisions, lookup) {
      if (!isCredentialValid(lookup, call.token)) throw new EtcdError("tokenEnded");
      rights.requireRead(toInterval(key, range_end));
      const steps = read(createReadView(store, revisions));
      const value = yield* runUnlessCompacted(steps, { store, at: { data: revision } });
      if (value === null) throw new EtcdError("compacted");
      return value;
    },
    { awaits: "auth" },
  );
}
