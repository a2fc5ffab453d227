/** Sends the answers of gRPC calls: messages, and the final status. */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Count } from "../../runtime/ports.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import { encodeParts } from "../../stateMachine/etcd/wire.ts";
import type { Steps } from "../../store/steps.ts";
import { codes } from "../http2/frames.ts";
import { literal } from "../http2/hpack.ts";
import {
  finish,
  messageHeadBytes,
  reply,
  replyWhole,
  reset,
  type Stream,
  send,
  waitingBytesOf,
  writeMessageHead,
} from "../http2/stream.ts";
import type { Failure } from "./context.ts";
import { framed } from "./messages.ts";
import { type ReadAhead, startReadAhead } from "./readAhead.ts";
import { sendBacklog } from "./sendBacklog.ts";

/** The stream for a call's answers, with the metrics that count them. */
export type Line = { readonly stream: Stream; readonly count: Count };

const head = Buffer.concat([
  literal(":status", "200"),
  literal("content-type", "application/grpc"),
]);
const succeeded = literal("grpc-status", "0");
/** The trailers have to fit into one frame. */
const messageCharactersMax = 8_192;

/**
 * Sends the only answer of a call that succeeded.
 *
 * @param message may be a view, because it is copied
 * @param hasRoom the answer has room of its own, so unread bytes do not count towards `sendBacklog`
 */
export function replyOnce(
  line: Line,
  message: Uint8Array,
  { hasRoom }: { readonly hasRoom: boolean },
): void {
  const { stream } = line;
  if (replyWhole(stream, { head, message, trailers: succeeded })) {
    countSent(line, message);
    return;
  }
  replyHead(stream);
  if (hasRoom) {
    countSent(line, message);
    send(stream, framed(message));
  } else sendMessage(line, message);
  finish(stream, succeeded);
}

/** A message that is encoded while it is sent, no faster than the client takes it. */
export type LongMessage = {
  /** Call this when the client has taken everything that was queued, or is gone. */
  goOn(): void;
  sentBytes(): number;
  /** Resolves once the last part is queued, or the client is gone. Rejects if a value cannot be read. */
  readonly sent: Promise<void>;
};

/** As much as the answer room counts for a long answer. */
const keptBytesMax = 2 * 1_024 * 1_024;

export function sendLong(line: Line, schema: Message<unknown>, value: unknown): LongMessage {
  const { stream } = line;
  let parts: Iterator<Uint8Array> = encodeParts(schema, value);
  let sentBytes = 0;
  let wake = (): void => undefined;

  /** A message begins with its length. So it is encoded twice, unless it is short enough to keep. */
  function* sendHead(values: ReadAhead): Steps<void> {
    let length = 0;
    const measured = yield* values.blank();
    let kept: Uint8Array[] | null = measured === value ? [] : null;
    for (const part of encodeParts(schema, measured)) {
      if (stream.isClosed) return;
      length += part.length;
      if (length > keptBytesMax) kept = null;
      kept?.push(part);
      // Counts as progress: the client has nothing to take yet.
      sentBytes += 1;
      yield;
    }
    parts = kept?.values() ?? parts;
    const messageHead = Buffer.alloc(messageHeadBytes);
    writeMessageHead(messageHead, 0, length);
    send(stream, messageHead);
  }

  /** @returns a promise that resolves when the client takes more; null after the last part */
  function* sendWhileTaken(values: ReadAhead): Steps<{ readonly taken: Promise<void> } | null> {
    for (;;) {
      yield* values.load();
      const part = parts.next();
      if (part.done === true || stream.isClosed) return null;
      countSent(line, part.value);
      sentBytes += part.value.length;
      if (!send(stream, part.value)) {
        const { promise: taken, resolve } = Promise.withResolvers<void>();
        wake = resolve;
        return { taken };
      }
      yield;
    }
  }

  async function sendAll(): Promise<void> {
    const values = await clientWork.runSteps(startReadAhead(value));
    try {
      await clientWork.runSteps(sendHead(values));
      for (;;) {
        const paused = await clientWork.runSteps(sendWhileTaken(values));
        if (paused === null) return;
        await paused.taken;
      }
    } finally {
      values.release();
    }
  }

  return { goOn: () => wake(), sentBytes: () => sentBytes, sent: sendAll() };
}

/** Sent before the first message of a call with several answers. */
export function replyHead(stream: Stream): void {
  reply(stream, head, { isLast: false });
}

/** @returns false if the client lags; `drain` is called once it has caught up */
export function sendMessage(line: Line, message: Uint8Array): boolean {
  const { stream } = line;
  countSent(line, message);
  if (send(stream, framed(message))) return true;
  sendBacklog.track(stream, {
    address: stream.wire.address,
    bytes: waitingBytesOf(stream),
    cut: () => reset(stream, codes.internal),
  });
  return false;
}

/** @param failure null if the call succeeded */
export function replyEnd(stream: Stream, failure: Failure | null): void {
  const trailers = failure === null ? succeeded : trailersOf(failure);
  if (stream.hasHead) finish(stream, trailers);
  else reply(stream, Buffer.concat([head, trailers]), { isLast: true });
}

export function countReceived({ count }: Line, message: Uint8Array): void {
  count("etcd_network_client_grpc_received_bytes_total", undefined, message.length);
}

function countSent({ count }: Line, message: Uint8Array): void {
  count("etcd_network_client_grpc_sent_bytes_total", undefined, message.length);
}

function trailersOf({ code, message }: Failure): Buffer {
  const text = percentEncoded(message).slice(0, messageCharactersMax);
  return Buffer.concat([literal("grpc-status", String(code)), literal("grpc-message", text)]);
}

/** Encodes all but printable ASCII, as gRPC requires. Some clients do not decode it. */
function percentEncoded(text: string): string {
  return text.replace(/[^ -$&-~]+/g, encodeURIComponent);
}
