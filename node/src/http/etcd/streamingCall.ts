/** A gRPC call with several messages: a watch, a lease that is kept alive, a snapshot. */
import { decode, encodeView } from "../../stateMachine/etcd/wire.ts";
import { codes } from "../http2/frames.ts";
import { listen, pause, reset, resume, type Stream, waitingBytesOf } from "../http2/stream.ts";
import { canceled, countCall } from "./callMetrics.ts";
import { LazySignal } from "./callSignal.ts";
import { type Failure, failureOf } from "./context.ts";
import {
  countReceived,
  type LongMessage,
  replyEnd,
  replyHead,
  sendLong,
  sendMessage,
} from "./grpcReply.ts";
import type { Admitted, GrpcOptions, OpenedCall } from "./grpcTypes.ts";
import { createMessageReader } from "./messages.ts";
import { createOutbox } from "./outbox.ts";
import { sendBacklog } from "./sendBacklog.ts";
import { begin, type Streaming } from "./streams.ts";

export function openStreamingCall(
  options: GrpcOptions,
  stream: Stream,
  { path, streaming }: { readonly path: string; readonly streaming: Streaming },
): OpenedCall {
  const { service, count } = options;
  const line = { stream, count };
  const signal = new LazySignal();
  const countEnd = countCall(options, path);
  const { onClose } = stream;
  let isEnded = false;
  let long: LongMessage | null = null;
  stream.onClose = () => {
    onClose(stream);
    sendBacklog.release(stream);
    countEnd(canceled);
    signal.abort();
    long?.goOn();
  };

  function end(failure: Failure | null): void {
    if (isEnded) return;
    isEnded = true;
    countEnd(failure?.code ?? 0);
    replyEnd(stream, failure);
  }

  function fail(error: unknown): void {
    end(failureOf(error));
  }

  function send(response: unknown): boolean {
    const isTaken = sendMessage(line, encodeView(streaming.response, response));
    // A client that does not read its answers may ask nothing more: they would pile up without end.
    if (!isTaken) pause(stream);
    return isTaken;
  }

  function converse({ caller, token, countMessage }: Admitted): void {
    const { address } = stream.wire;
    replyHead(stream);
    const call = { service, signal, caller, token, address };
    const outbox = createOutbox({
      address,
      signal,
      cut: () => reset(stream, codes.internal),
      progress() {
        const waitingBytes = waitingBytesOf(stream);
        return waitingBytes === 0 ? null : (long?.sentBytes() ?? 0) - waitingBytes;
      },
      send,
      sendLong(response) {
        pause(stream);
        long = sendLong(line, streaming.response, response);
        return long.sent.then(() => {
          long = null;
        });
      },
      drained() {
        resume(stream);
        conversation?.drained();
      },
    });
    const conversation = begin(streaming, call, {
      ...outbox,
      end: (error) => (error === undefined ? end(null) : fail(error)),
    });
    if (conversation === null) return;
    const data = createMessageReader(stream, {
      message(message) {
        countReceived(line, message);
        countMessage();
        conversation.receive(decode(streaming.request, message));
      },
      fail,
    });
    listen(stream, {
      data,
      end: conversation.finished,
      drain() {
        sendBacklog.release(stream);
        long?.goOn();
        outbox.drained();
      },
    });
  }

  return { signal, begin: converse, fail };
}
