/** A gRPC call with several messages: a watch, a lease that is kept alive, a snapshot. */
import { decode, encodeSteps, encodeView } from "../../commands/etcd/wire.ts";
import { listen, pause, resume, type Stream } from "../http2/stream.ts";
import { canceled, countCall } from "./callMetrics.ts";
import { LazySignal } from "./callSignal.ts";
import { type Failure, failureOf } from "./context.ts";
import type { Admitted, GrpcOptions, OpenedCall } from "./grpc.ts";
import { countReceived, replyEnd, replyHead, sendMessage } from "./grpcReply.ts";
import { createMessageReader } from "./messages.ts";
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
  stream.onClose = () => {
    onClose(stream);
    sendBacklog.release(stream);
    countEnd(canceled);
    signal.abort();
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

  function send(message: Uint8Array): boolean {
    const isTaken = sendMessage(line, message);
    // A client that does not read its answers may ask nothing more: they would pile up without end.
    if (!isTaken) pause(stream);
    return isTaken;
  }

  function converse({ caller, token, countMessage }: Admitted): void {
    const { address } = stream.wire;
    replyHead(stream);
    const call = { service, signal, caller, token, address };
    const conversation = begin(streaming, call, {
      send: (response) => send(encodeView(streaming.response, response)),
      *prepare(response) {
        const message = yield* encodeSteps(streaming.response, response);
        return () => send(message);
      },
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
        resume(stream);
        conversation.drained();
      },
    });
  }

  return { signal, begin: converse, fail };
}
