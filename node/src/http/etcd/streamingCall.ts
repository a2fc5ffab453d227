/** A gRPC call with several messages: a watch, a lease that is kept alive, a snapshot. */

import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { type WatchResponse, watchResponse } from "../../stateMachine/etcd/schema.ts";
import { decode, encodeView } from "../../stateMachine/etcd/wire.ts";
import { codes } from "../http2/frames.ts";
import { countQueuedBytes, listen, pause, reset, resume, type Stream } from "../http2/stream.ts";
import { canceled, countCall } from "./callMetrics.ts";
import { LazySignal } from "./callSignal.ts";
import { type Failure, toFailure } from "./context.ts";
import { encodeWatchResponse } from "./encodeWatchResponse.ts";
import {
  countReceived,
  type LongMessage,
  replyEnd,
  replyHead,
  sendLong,
  sendMessage,
} from "./grpcReply.ts";
import type { AdmittedCaller, GrpcOptions, OpenedCall } from "./grpcTypes.ts";
import { createMessageReader } from "./messages.ts";
import { createOutbox } from "./outbox.ts";
import { sendBacklog } from "./sendBacklog.ts";
import { finiteStreams, openStreamHandler, type StreamingMethod } from "./streams.ts";

export function openStreamingCall(
  options: GrpcOptions,
  stream: Stream,
  { path, streaming }: { readonly path: string; readonly streaming: StreamingMethod },
): OpenedCall {
  const { service, count } = options;
  const channel = { stream, count };
  const signal = new LazySignal();
  const countEnd = countCall(options, path);
  const { onClose } = stream;
  let isEnded = false;
  let longMessage: LongMessage | null = null;
  stream.onClose = () => {
    onClose(stream);
    sendBacklog.release(stream);
    countEnd(canceled);
    signal.abort();
    longMessage?.resume();
  };
  if (!finiteStreams.has(path)) stream.dismiss = dismiss;

  function dismiss(): void {
    fail(new EtcdError("stopped"));
    signal.abort();
  }

  function end(failure: Failure | null): void {
    if (isEnded) return;
    isEnded = true;
    countEnd(failure?.code ?? 0);
    replyEnd(stream, failure);
  }

  function fail(error: unknown): void {
    end(toFailure(error));
  }

  function send(response: unknown): boolean {
    const mayWait = streaming.response === watchResponse && isBusy(response as WatchResponse);
    const isFlushed = sendMessage(channel, encodeResponse(streaming, response), mayWait);
    // A client that does not read its responses may send no more requests: the responses would pile up without limit.
    if (!isFlushed) pause(stream);
    return isFlushed;
  }

  function start({ caller, token, countMessage }: AdmittedCaller): void {
    const { address, socket } = stream.wire;
    replyHead(stream);
    const call = { service, signal, caller, token, address, credentials: { token, socket } };
    const outbox = createOutbox({
      address,
      signal,
      disconnect: () => reset(stream, codes.internal),
      progress() {
        const waitingBytes = countQueuedBytes(stream);
        return waitingBytes === 0 ? null : (longMessage?.sentBytes() ?? 0) - waitingBytes;
      },
      send,
      sendLong(response) {
        pause(stream);
        longMessage = sendLong(channel, streaming.response, response);
        return longMessage.sent.then(() => {
          longMessage = null;
        });
      },
      drained() {
        resume(stream);
        handler?.drained();
      },
    });
    const handler = openStreamHandler(streaming, call, {
      ...outbox,
      end: (error) => (error === undefined ? end(null) : fail(error)),
    });
    if (handler === null) return;
    const data = createMessageReader(stream, {
      message(message) {
        countReceived(channel, message);
        countMessage();
        handler.receive(decode(streaming.request, message));
      },
      fail,
    });
    listen(stream, {
      data,
      end: handler.finished,
      drain() {
        sendBacklog.release(stream);
        longMessage?.resume();
        outbox.drained();
      },
    });
  }

  return { signal, start, fail };
}

/** Events of several revisions show that writers do not wait for this watcher, so more events are on their way. */
function isBusy({ events }: WatchResponse): boolean {
  return events[0]?.kv?.mod_revision !== events.at(-1)?.kv?.mod_revision;
}

function encodeResponse({ response: schema }: StreamingMethod, response: unknown): Uint8Array {
  if (schema === watchResponse) return encodeWatchResponse(response as WatchResponse);
  return encodeView(schema, response);
}
