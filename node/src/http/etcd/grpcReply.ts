/** Sends the responses of gRPC calls: messages, and the final status. */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Count } from "../../runtime/ports.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import { encodeParts } from "../../stateMachine/etcd/wire.ts";
import type { Steps } from "../../store/steps.ts";
import { codes } from "../http2/frames.ts";
import { literal } from "../http2/hpack.ts";
import {
  countQueuedBytes,
  finish,
  messageHeadBytes,
  reply,
  replyWhole,
  reset,
  type Stream,
  send,
  sendWhole,
  writeMessageHead,
} from "../http2/stream.ts";
import type { Failure } from "./context.ts";
import { frameMessage } from "./messages.ts";
import { type ReadAhead, startReadAhead } from "./readAhead.ts";
import { sendBacklog } from "./sendBacklog.ts";

/** The stream for a call's responses, with the metrics that count them. */
export type ReplyChannel = { readonly stream: Stream; readonly count: Count };

const responseHeaders = Buffer.concat([
  literal(":status", "200"),
  literal("content-type", "application/grpc"),
]);
const successTrailers = literal("grpc-status", "0");
/** The trailers have to fit into one frame. */
const messageCharactersMax = 8_192;

/**
 * Sends the only response of a call that succeeded.
 *
 * @param message may be a view, because it is copied
 * @param hasBudget the response has its own share of the response budget, so unread bytes do not count towards
 * `sendBacklog`
 */
export function replyOnce(
  channel: ReplyChannel,
  message: Uint8Array,
  { hasBudget }: { readonly hasBudget: boolean },
): void {
  const { stream } = channel;
  if (
    !stream.hasHead &&
    replyWhole(stream, { head: responseHeaders, message, trailers: successTrailers })
  ) {
    countSent(channel, message);
    return;
  }
  replyHead(stream);
  if (hasBudget) {
    countSent(channel, message);
    send(stream, frameMessage(message));
  } else sendMessage(channel, message);
  finish(stream, successTrailers);
}

/** A message that is encoded while it is sent, no faster than the client reads it. */
export type LongMessage = {
  /** Call this when the client has read everything that was queued, or has disconnected. */
  resume(): void;
  sentBytes(): number;
  /** Resolves once the last part is queued, or the client has disconnected. Rejects if a value cannot be read. */
  readonly sent: Promise<void>;
};

/** The same amount that the response budget reserves for a long response. */
const bufferedBytesMax = 2 * 1_024 * 1_024;
/** Time for a client to read each `drainBytes` of a long response. */
const drainTimeoutMs = 30_000;
const drainBytes = 65_536;

export function sendLong(
  channel: ReplyChannel,
  schema: Message<unknown>,
  value: unknown,
): LongMessage {
  const { stream } = channel;
  let parts: Iterator<Uint8Array> = encodeParts(schema, value);
  let sentBytes = 0;
  let wake = (): void => undefined;

  /**
   * Sends the message's length prefix. To know the length, the message is encoded twice, unless it is short enough to
   * buffer.
   */
  function* sendHead(values: ReadAhead): Steps<void> {
    let length = 0;
    const measured = yield* values.withBlankValues();
    let buffered: Uint8Array[] | null = measured === value ? [] : null;
    for (const part of encodeParts(schema, measured)) {
      if (stream.isClosed) return;
      length += part.length;
      if (length > bufferedBytesMax) buffered = null;
      buffered?.push(part);
      // Measuring counts as progress, because the client has nothing to read yet.
      sentBytes += 1;
      yield;
    }
    parts = buffered?.values() ?? parts;
    const messageHead = Buffer.alloc(messageHeadBytes);
    writeMessageHead(messageHead, 0, length);
    send(stream, messageHead);
  }

  /** @returns a promise that resolves when the client reads more; null after the last part */
  function* sendUntilBlocked(values: ReadAhead): Steps<{ readonly drained: Promise<void> } | null> {
    for (;;) {
      yield* values.load();
      const part = parts.next();
      if (part.done === true || stream.isClosed) return null;
      countSent(channel, part.value);
      sentBytes += part.value.length;
      if (!send(stream, part.value)) {
        const { promise: drained, resolve } = Promise.withResolvers<void>();
        wake = resolve;
        return { drained };
      }
      yield;
    }
  }

  async function sendAll(): Promise<void> {
    const values = await clientWork.runSteps(startReadAhead(value));
    try {
      await clientWork.runSteps(sendHead(values));
      for (;;) {
        const paused = await clientWork.runSteps(sendUntilBlocked(values));
        if (paused === null) return;
        const timeoutMs = drainTimeoutMs * Math.ceil((countQueuedBytes(stream) + 1) / drainBytes);
        // Trailers with a reason would have to wait behind the data that the client does not read.
        const timer = setTimeout(reset, timeoutMs, stream, codes.internal).unref();
        await paused.drained;
        clearTimeout(timer);
      }
    } finally {
      values.release();
    }
  }

  return { resume: () => wake(), sentBytes: () => sentBytes, sent: sendAll() };
}

/** Sent before the first message of a call with several responses. */
export function replyHead(stream: Stream): void {
  if (!stream.hasHead) reply(stream, responseHeaders, { isLast: false });
}

/** Sends the response's head early, with one entry of metadata. */
export function replyMetadata(stream: Stream, name: string, value: string): void {
  if (stream.hasHead) return;
  reply(stream, Buffer.concat([responseHeaders, literal(name, value)]), { isLast: false });
}

/** @returns false if the client lags; `drain` is called once it has caught up */
export function sendMessage(channel: ReplyChannel, message: Uint8Array, mayWait = false): boolean {
  const { stream } = channel;
  countSent(channel, message);
  if (sendWhole(stream, message, mayWait) || send(stream, frameMessage(message))) return true;
  sendBacklog.track(stream, {
    address: stream.wire.address,
    bytes: countQueuedBytes(stream),
    disconnect: () => reset(stream, codes.internal),
  });
  return false;
}

/** @param failure null if the call succeeded */
export function replyEnd(stream: Stream, failure: Failure | null): void {
  const trailers = failure === null ? successTrailers : encodeTrailers(failure);
  if (stream.hasHead) finish(stream, trailers);
  else reply(stream, Buffer.concat([responseHeaders, trailers]), { isLast: true });
}

export function countReceived({ count }: ReplyChannel, message: Uint8Array): void {
  count("etcd_network_client_grpc_received_bytes_total", undefined, message.length);
}

function countSent({ count }: ReplyChannel, message: Uint8Array): void {
  count("etcd_network_client_grpc_sent_bytes_total", undefined, message.length);
}

function encodeTrailers({ code, message }: Failure): Buffer {
  const text = percentEncode(message).slice(0, messageCharactersMax);
  return Buffer.concat([literal("grpc-status", String(code)), literal("grpc-message", text)]);
}

/** Encodes all but printable ASCII, as gRPC requires. Some clients do not decode it. */
function percentEncode(text: string): string {
  return text.replace(/[^ -$&-~]+/g, encodeURIComponent);
}
