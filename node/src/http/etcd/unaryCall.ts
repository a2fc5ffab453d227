/** A gRPC call with one message each way. Most calls are of this kind, so each needs only one object. */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { decode, encodeSteps } from "../../stateMachine/etcd/wire.ts";
import { codes } from "../http2/frames.ts";
import {
  type Listener,
  listen,
  messageHeadBytes,
  reset,
  type Stream,
  waitingBytesOf,
} from "../http2/stream.ts";
import { canceled, countCall } from "./callMetrics.ts";
import { LazySignal } from "./callSignal.ts";
import type { Taker } from "./context.ts";
import { type Call, failureOf } from "./context.ts";
import {
  countReceived,
  type Line,
  type LongMessage,
  replyEnd,
  replyHead,
  replyOnce,
  sendLong,
} from "./grpcReply.ts";
import type { Admitted, GrpcOptions } from "./grpcTypes.ts";
import { createMessageReader, isOneMessage, type Reader } from "./messages.ts";
import type { Method } from "./method.ts";
import { sendBacklog } from "./sendBacklog.ts";

export type UnaryOptions = {
  readonly path: string;
  readonly method: Method;
  /** Time for the answer; null for no limit. */
  readonly waitMs: number | null;
};

export class UnaryCall implements Listener, Reader, Taker {
  readonly signal = new LazySignal();
  private readonly options: GrpcOptions;
  private readonly line: Line;
  private readonly method: Method;
  private readonly countEnd: (code: number) => void;
  private readonly timer: NodeJS.Timeout | undefined;
  private admitted: Admitted | null = null;
  /** Set for a message that arrives in several pieces. */
  private readPiece: ((piece: Buffer) => void) | null = null;
  private isAsked = false;
  private isEnded = false;
  /** Gives back the room for a large answer. */
  private leaveRoom: (() => void) | null = null;
  /** Set for an answer that is encoded while it is sent. */
  private long: LongMessage | null = null;

  constructor(options: GrpcOptions, stream: Stream, { path, method, waitMs }: UnaryOptions) {
    this.options = options;
    this.line = { stream, count: options.count };
    this.method = method;
    this.countEnd = countCall(options, path);
    // Node keeps its list of such timers between calls only if they are unreferenced.
    this.timer = waitMs === null ? undefined : setTimeout(onDeadline, waitMs, this).unref();
    const { onClose } = stream;
    stream.onClose = () => {
      onClose(stream);
      this.close();
    };
  }

  begin(admitted: Admitted): void {
    this.admitted = admitted;
    listen(this.line.stream, this);
  }

  data(piece: Buffer): void {
    if (this.readPiece === null && isOneMessage(piece)) {
      this.message(piece.subarray(messageHeadBytes));
      return;
    }
    // The time for the answer begins when the message is whole, however slow the client's line is.
    if (!this.isAsked) this.timer?.refresh();
    this.readPiece ??= createMessageReader(this.line.stream, this);
    this.readPiece(piece);
  }

  message(message: Uint8Array): void {
    countReceived(this.line, message);
    if (this.isAsked || this.admitted === null) return;
    this.isAsked = true;
    const { method, signal } = this;
    const { caller, token } = this.admitted;
    const { address } = this.line.stream.wire;
    const { service } = this.options;
    const call: Call = { service, signal, caller, token, address, taker: this };
    try {
      const answered =
        method.relay === undefined ? run(method, call, message) : method.relay(call, message);
      answered.then((answer) => this.answer(answer)).catch((error: unknown) => this.fail(error));
    } catch (error) {
      this.fail(error);
    }
  }

  end(): void {
    if (!this.isAsked) this.fail(new EtcdError("noMessage"));
  }

  drain(): void {
    this.long?.goOn();
  }

  fail(error: unknown): void {
    if (this.isEnded) return;
    this.isEnded = true;
    const failure = failureOf(error);
    this.countEnd(failure.code);
    replyEnd(this.line.stream, failure);
  }

  expire(): void {
    this.signal.abort();
    if (!this.isAsked) this.fail(new EtcdError("deadline"));
  }

  progress(): number | null {
    return this.isEnded ? (this.long?.sentBytes() ?? 0) - waitingBytesOf(this.line.stream) : null;
  }

  cut(): void {
    reset(this.line.stream, codes.internal);
  }

  onOver(leave: () => void): void {
    if (this.line.stream.isClosed) leave();
    else this.leaveRoom = leave;
  }

  private answer(message: Uint8Array | LongAnswer): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.countEnd(0);
    const { line, leaveRoom, method } = this;
    if (message instanceof Uint8Array) {
      replyOnce(line, message, { hasRoom: leaveRoom !== null });
      return;
    }
    replyHead(line.stream);
    this.long = sendLong(line, method.response, message.answer);
    this.long.sent.then(
      () => replyEnd(line.stream, null),
      (error: unknown) => replyEnd(line.stream, failureOf(error)),
    );
  }

  private close(): void {
    clearTimeout(this.timer);
    sendBacklog.release(this.line.stream);
    this.leaveRoom?.();
    this.long?.goOn();
    this.countEnd(canceled);
    // To abort a call that is already answered would cost as much as the answer.
    if (!this.isEnded) this.signal.abort();
  }
}

/** Not encoded yet. */
type LongAnswer = { readonly answer: unknown };

/** Longer messages are decoded later, so they are copied: a view is only valid during the call. */
const viewMax = 16_384;

async function run(
  method: Method,
  call: Call,
  message: Uint8Array,
): Promise<Uint8Array | LongAnswer> {
  const { request, response } = method;
  const given = message.length > viewMax ? message.slice() : message;
  const parsed =
    given === message ? decode(request, given) : clientWork.run(() => decode(request, given));
  const decoded = parsed instanceof Promise ? await parsed : parsed;
  const relayed = method.relayDecoded?.(call, decoded, given) ?? null;
  if (relayed !== null) return await relayed;
  const answer = await method.run(call, decoded);
  if (method.isLong?.(answer) === true) return { answer };
  return clientWork.runSteps(encodeSteps(response, answer));
}

function onDeadline(call: UnaryCall): void {
  call.expire();
}
