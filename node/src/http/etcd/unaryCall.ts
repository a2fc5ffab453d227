/** A gRPC call with one message each way. Most calls are of this kind, so each needs only one object. */

import { preventFreeing } from "../../consensus/state/freeable.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { decode, encodeSteps } from "../../stateMachine/etcd/wire.ts";
import { codes } from "../http2/frames.ts";
import {
  countQueuedBytes,
  type Listener,
  listen,
  messageHeadBytes,
  reset,
  type Stream,
} from "../http2/stream.ts";
import { findTunnel } from "../tunnelProtocol.ts";
import { anchoredHeader } from "./anchored/header.ts";
import { withAnchor } from "./anchored/withAnchor.ts";
import { canceled, countCall } from "./callMetrics.ts";
import { LazySignal } from "./callSignal.ts";
import type { ResponseConsumer } from "./context.ts";
import { type Call, toFailure } from "./context.ts";
import {
  countReceived,
  type LongMessage,
  type ReplyChannel,
  replyEnd,
  replyHead,
  replyMetadata,
  replyOnce,
  sendLong,
} from "./grpcReply.ts";
import type { AdmittedCaller, GrpcOptions } from "./grpcTypes.ts";
import {
  admitOpenRequest,
  countedRequestBytesMin,
  createMessageReader,
  isOneMessage,
  openRequests,
  type Reader,
} from "./messages.ts";
import type { Method } from "./method.ts";
import { sendBacklog } from "./sendBacklog.ts";

export type UnaryOptions = {
  readonly path: string;
  readonly method: Method;
  /** Timeout for the response; null for no limit. */
  readonly timeoutMs: number | null;
  readonly host?: string | undefined;
  /** The value of the header `Anchored`; null without it. */
  readonly recoveriesMax: number | null;
};

export class UnaryCall implements Listener, Reader, ResponseConsumer {
  readonly signal = new LazySignal();
  private readonly options: GrpcOptions;
  private readonly channel: ReplyChannel;
  private readonly method: Method;
  private readonly host: string | undefined;
  private readonly countEnd: (code: number) => void;
  private readonly timer: NodeJS.Timeout | undefined;
  private admitted: AdmittedCaller | null = null;
  /** Set for a message that arrives in several pieces. */
  private readPiece: ((piece: Buffer) => void) | null = null;
  private hasRequest = false;
  private isEnded = false;
  /** Returns a large response's memory to the budget. */
  private releaseBudget: (() => void) | null = null;
  /** Set for a response that is encoded while it is sent. */
  private longMessage: LongMessage | null = null;

  constructor(
    options: GrpcOptions,
    stream: Stream,
    { path, method, timeoutMs, host, recoveriesMax }: UnaryOptions,
  ) {
    this.options = options;
    this.channel = { stream, count: options.count };
    this.method = recoveriesMax === null ? method : this.toAnchored(method, recoveriesMax);
    this.host = host;
    this.countEnd = countCall(options, path);
    // Node.js reuses its internal list for timers of this duration only if they are unreferenced.
    this.timer = timeoutMs === null ? undefined : setTimeout(onDeadline, timeoutMs, this).unref();
    const { onClose } = stream;
    stream.onClose = () => {
      onClose(stream);
      this.close();
    };
  }

  start(admitted: AdmittedCaller): void {
    this.admitted = admitted;
    listen(this.channel.stream, this);
  }

  data(piece: Buffer): void {
    if (this.readPiece === null && isOneMessage(piece)) {
      this.message(piece.subarray(messageHeadBytes));
      return;
    }
    // The response timeout starts when the message is complete, however slow the client's connection is.
    if (!this.hasRequest) this.timer?.refresh();
    this.readPiece ??= createMessageReader(this.channel.stream, this);
    this.readPiece(piece);
  }

  message(message: Uint8Array): void {
    countReceived(this.channel, message);
    if (this.hasRequest || this.admitted === null) return;
    this.hasRequest = true;
    const { method, signal, host } = this;
    const { caller, token } = this.admitted;
    const { address, socket } = this.channel.stream.wire;
    const tunnel = findTunnel(socket);
    const { service } = this.options;
    const call: Call = { service, signal, caller, token, host, tunnel, address, consumer: this };
    try {
      if (message.length >= countedRequestBytesMin) {
        const entry = { address, bytes: message.length, disconnect: () => this.disconnect() };
        admitOpenRequest(this, entry);
      }
      const pending =
        method.relay === undefined ? run(method, call, message) : method.relay(call, message);
      pending.then((result) => this.respond(result)).catch((error: unknown) => this.fail(error));
    } catch (error) {
      this.fail(error);
    }
  }

  end(): void {
    if (!this.hasRequest) this.fail(new EtcdError("noMessage"));
  }

  drain(): void {
    this.longMessage?.resume();
  }

  fail(error: unknown): void {
    if (this.isEnded) return;
    this.isEnded = true;
    const failure = toFailure(error);
    this.countEnd(failure.code);
    replyEnd(this.channel.stream, failure);
  }

  expire(): void {
    this.signal.abort();
    if (!this.hasRequest) this.fail(new EtcdError("deadline"));
  }

  progress(): number | null {
    return this.isEnded
      ? (this.longMessage?.sentBytes() ?? 0) - countQueuedBytes(this.channel.stream)
      : null;
  }

  disconnect(): void {
    reset(this.channel.stream, codes.internal);
  }

  onFinished(release: () => void): void {
    if (this.channel.stream.isClosed) release();
    else this.releaseBudget = release;
  }

  private toAnchored(method: Method, recoveriesMax: number): Method {
    return withAnchor(method, {
      recoveriesMax,
      count: this.options.count,
      onReserved: () => openRequests.release(this),
      onConfirmed: () => replyMetadata(this.channel.stream, anchoredHeader, `${recoveriesMax}`),
    });
  }

  private respond(message: Uint8Array | LongResponse): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.countEnd(0);
    const { channel, releaseBudget, method } = this;
    if (message instanceof Uint8Array) {
      replyOnce(channel, message, { hasBudget: releaseBudget !== null });
      return;
    }
    replyHead(channel.stream);
    this.longMessage = sendLong(channel, method.response, message.response);
    this.longMessage.sent.then(
      () => replyEnd(channel.stream, null),
      (error: unknown) => replyEnd(channel.stream, toFailure(error)),
    );
  }

  private close(): void {
    clearTimeout(this.timer);
    sendBacklog.release(this.channel.stream);
    openRequests.release(this);
    this.releaseBudget?.();
    this.longMessage?.resume();
    this.countEnd(canceled);
    // A call that already has its response is not aborted, because aborting would cost as much time as the response
    // did.
    if (!this.isEnded) this.signal.abort();
  }
}

/** A response that is not encoded yet. */
type LongResponse = { readonly response: unknown };

/** Longer messages may be decoded in a later turn. */
const decodedAtOnceBytesMax = 16_384;

async function run(
  method: Method,
  call: Call,
  message: Uint8Array,
): Promise<Uint8Array | LongResponse> {
  const { request, response } = method;
  const parsed =
    message.length <= decodedAtOnceBytesMax
      ? decode(request, message)
      : clientWork.run(() => decode(request, message));
  if (parsed instanceof Promise) preventFreeing(message);
  const decoded = parsed instanceof Promise ? await parsed : parsed;
  const relayed = method.relayDecoded?.(call, decoded, message) ?? null;
  if (relayed !== null) return await relayed;
  const result = await method.run(call, decoded);
  if (method.isLong?.(result) === true) return { response: result };
  return clientWork.runSteps(encodeSteps(response, result));
}

function onDeadline(call: UnaryCall): void {
  call.expire();
}
