/**
 * Non-gRPC requests over HTTP/2. The HTTP/1 server treats each stream as a connection with one request, so all of its
 * routes and limits apply.
 *
 * Safety assumes: a write completes only once it fits into the client's flow-control window. So slow readers cause
 * backpressure, as on any socket.
 */

import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { getRemoteAddress } from "../runtime/network/proxyProtocol.ts";
import { type RequestHead, toHttp1RequestHead, toHttp2ResponseHeaders } from "./asHttp1.ts";
import { codes, encodeFrameHead, flags, frameBytesMax, types } from "./http2/frames.ts";
import { createOpenCalls } from "./http2/openCalls.ts";
import type { NewCall } from "./http2/receive.ts";
import {
  close,
  expectBytes,
  listen,
  pause,
  reply,
  reset,
  resume,
  type Stream,
  send,
} from "./http2/stream.ts";

export type Http1 = {
  /** Hands a connection to the HTTP/1 server. */
  readonly serve: (socket: Duplex) => void;
  /** Maximum number of open requests of all clients. Each costs about as much as a connection. */
  readonly requestsMax: number;
};

/** @returns a function that begins a request */
export function passToHttp1({ serve, requestsMax }: Http1): (call: NewCall) => void {
  const openCalls = createOpenCalls(requestsMax);
  return ({ stream, headers }) => {
    const hasBody = !stream.hasReceivedEnd || stream.unread !== null || stream.buffered !== null;
    const head = toHttp1RequestHead(headers, hasBody);
    if (head === null) {
      reset(stream, codes.protocol);
      return;
    }
    const socket = new StreamSocket(stream);
    const { onClose } = stream;
    stream.onClose = () => {
      onClose(stream);
      openCalls.delete(stream);
      socket.destroy();
    };
    openCalls.add(stream);
    serve(socket);
    passRequest(stream, socket, head, hasBody && head.length === null);
  };
}

/** The underlying connection of a request, which has the client's certificate. */
export function getConnection<Other>(socket: Other): Other | Socket {
  return socket instanceof StreamSocket ? socket.stream.wire.socket : socket;
}

function passRequest(
  stream: Stream,
  socket: StreamSocket,
  { text, length }: RequestHead,
  isChunked: boolean,
): void {
  let remainingBytes = length ?? Number.POSITIVE_INFINITY;
  socket.push(text, "latin1");
  if (length !== null) expectBytes(stream, length);
  listen(stream, {
    data(piece) {
      remainingBytes -= piece.length;
      if (remainingBytes < 0) return reset(stream, codes.protocol);
      const chunk = isChunked
        ? [Buffer.from(`${piece.length.toString(16)}\r\n`), piece, lineEnd]
        : [piece];
      if (!socket.push(Buffer.concat(chunk))) pause(stream);
    },
    end() {
      if (socket.hasResponded) close(stream);
      else if (isChunked) socket.push("0\r\n\r\n");
      else if (length !== null && remainingBytes > 0) reset(stream, codes.protocol);
    },
    drain: () => socket.drained(),
  });
}

const lineEnd = Buffer.from("\r\n");
const headEnd = "\r\n\r\n";

class StreamSocket extends Duplex {
  readonly stream: Stream;
  readonly remoteAddress: string | undefined;
  /** The router derives the URL's scheme from this flag. */
  readonly encrypted: boolean;
  /** The whole response is sent. */
  hasResponded = false;
  /** The callback that completes a write that is waiting for the client. */
  #onWritten: (() => void) | null = null;

  constructor(stream: Stream) {
    super();
    this.stream = stream;
    this.remoteAddress = getRemoteAddress(stream.wire.socket);
    this.encrypted = stream.wire.socket instanceof TLSSocket;
  }

  /** As on a socket of node:net. The server calls it after its response. */
  destroySoon(): void {
    this.end(() => this.destroy());
  }

  drained(): void {
    const onWritten = this.#onWritten;
    this.#onWritten = null;
    onWritten?.();
  }

  override _read(): void {
    if (this.stream.isPaused) resume(this.stream);
  }

  override _write(bytes: Buffer, _encoding: string, onWritten: () => void): void {
    const body = this.stream.hasHead ? bytes : this.#sendHead(bytes);
    if (send(this.stream, body)) onWritten();
    else this.#onWritten = onWritten;
  }

  /**
   * Sends the response headers, which the server always writes in one piece.
   * @returns the bytes after the headers
   */
  #sendHead(bytes: Buffer): Buffer {
    const end = bytes.indexOf(headEnd);
    const block = toHttp2ResponseHeaders(bytes.toString("latin1", 0, end));
    if (end < 0 || block.length >= frameBytesMax) reset(this.stream, codes.internal);
    else reply(this.stream, block, { isLast: false });
    return bytes.subarray(end + headEnd.length);
  }

  /**
   * If the response ends before the request does, the server keeps reading for a while (see linger.ts), because curl
   * would treat a reset at that point as a failure.
   */
  override _final(done: () => void): void {
    const { stream } = this;
    this.hasResponded = stream.hasHead && !stream.isClosed;
    if (this.hasResponded)
      stream.wire.push(encodeFrameHead(types.data, flags.endStream, stream.id, 0));
    done();
    if (stream.hasReceivedEnd) this.destroy();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const { stream, hasResponded } = this;
    if (hasResponded && stream.hasReceivedEnd) close(stream);
    // After a response the rest of the request is of no use, but it is not an error (RFC 9113 §8.1).
    if (!stream.isClosed) reset(stream, hasResponded ? codes.none : codes.internal);
    done(error);
  }
}
