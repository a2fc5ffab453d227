/**
 * The benchmark's gRPC client: a connection for calls of one method. It decodes no headers, to save processor time.
 * `channel.ts` adds that for callers that need to know why a call failed.
 */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import {
  createFrameReader,
  createMessageReader,
  encodePreface,
  encodeRequest,
  encodeRequestHeaders,
  endsStream,
  type Frame,
  flags,
  frameHeader,
  initialWindow,
  parseInitialWindow,
  replyTo,
  types,
  windowUpdate,
} from "./frames.ts";

/** A body is one or more results of `withPrefix`. `onEnd` is also called if the connection closes. */
export type GrpcConnection = {
  /** `onEnd` gets the pieces of the response's body. A call that failed has none. */
  call(body: Buffer, onEnd: (chunks: readonly Buffer[]) => void): void;
  /** Sends the body, and leaves the stream open. */
  stream(body: Buffer, onMessage: (message: Buffer) => void, onEnd: () => void): void;
  isOpen(): boolean;
  close(): void;
  readonly socket: Socket;
};

type Call = {
  readonly stream: number;
  /** Takes the bytes of a streaming response. It is null for a unary call, which collects them in `chunks`. */
  readonly onData: ((bytes: Buffer) => void) | null;
  readonly chunks: Buffer[];
  readonly onEnd: (chunks: readonly Buffer[]) => void;
  unsent: Buffer;
  /** Bytes of flow-control window that the server has granted to this stream, minus the bytes sent. */
  granted: number;
};

/** The largest frame that every server accepts. */
const frameBytesMax = 16_384;
/** A window update is sent to the server after this many bytes have been received. */
const windowUpdateBytes = 1_048_576;

/**
 * @param path the method's path, such as "/etcdserverpb.KV/Put"
 * @param onHeaders gets each block of headers that the server sends
 */
export function openGrpc(
  url: URL,
  path: string,
  onHeaders?: (block: Buffer) => void,
): GrpcConnection {
  const requestHeaders = encodeRequestHeaders(url, path);
  const socket = openSocket(url);
  const calls = new Map<number, Call>();
  /** The calls whose bodies wait for flow-control window. */
  let blocked: Call[] = [];
  const windows = { connection: initialWindow, stream: initialWindow };
  let stream = -1;
  let receivedBytes = 0;

  function start(body: Buffer, onData: Call["onData"], onEnd: Call["onEnd"]): void {
    if (socket.destroyed) return void setImmediate(onEnd, []);
    stream += 2;
    const head = stream === 1 ? requestHeaders.first : requestHeaders.later;
    const call: Call = { stream, onData, chunks: [], onEnd, unsent: body, granted: 0 };
    calls.set(stream, call);
    if (body.length <= Math.min(windows.connection, windows.stream, frameBytesMax)) {
      // A small call takes a single write.
      windows.connection -= body.length;
      socket.write(encodeRequest(stream, head, body, getLastFlags(call)));
      return;
    }
    const headers = Buffer.from(head);
    headers.writeUInt32BE(stream, 5);
    socket.cork();
    socket.write(headers);
    if (!sendBody(socket, windows, call)) blocked.push(call);
    socket.uncork();
  }

  function onFrame(frame: Frame): void {
    const { type, payload } = frame;
    const reply = replyTo(frame);
    if (reply !== null) socket.write(reply);
    const call = calls.get(frame.stream);
    if (type === types.data) {
      receivedBytes += payload.length;
      if (call?.onData) call.onData(payload);
      else if (payload.length > 0) call?.chunks.push(payload);
    } else if (type === types.headers) onHeaders?.(payload);
    else if (type === types.windowUpdate) {
      if (frame.stream === 0) windows.connection += payload.readUInt32BE(0);
      else if (call !== undefined) call.granted += payload.readUInt32BE(0);
    } else if (type === types.settings)
      windows.stream = parseInitialWindow(payload) ?? windows.stream;
    if (call === undefined || !endsStream(frame)) return;
    calls.delete(call.stream);
    call.onEnd(call.chunks);
  }

  const readFrames = createFrameReader(onFrame);
  socket.write(encodePreface());
  socket.on("data", (bytes: Buffer) => {
    // As in gRPC's own clients, the acknowledgements and calls that follow from one read share a write.
    socket.cork();
    readFrames(bytes);
    if (blocked.length > 0)
      blocked = blocked.filter(
        (call) => calls.has(call.stream) && !sendBody(socket, windows, call),
      );
    if (receivedBytes >= windowUpdateBytes) {
      socket.write(windowUpdate(receivedBytes));
      receivedBytes = 0;
    }
    socket.uncork();
  });
  // A "close" event follows every error.
  socket.on("error", () => undefined);
  socket.on("close", () => {
    for (const call of calls.values()) call.onEnd([]);
  });
  return {
    call: (body, onEnd) => start(body, null, onEnd),
    stream: (body, onMessage, onEnd) => start(body, createMessageReader(onMessage), onEnd),
    isOpen: () => !socket.destroyed,
    close: () => socket.destroy(),
    socket,
  };
}

/** Sends as much as HTTP/2's flow control allows. @returns whether the whole body has been sent */
function sendBody(
  socket: Socket,
  windows: { connection: number; readonly stream: number },
  call: Call,
): boolean {
  while (call.unsent.length > 0) {
    const window = Math.min(windows.connection, windows.stream + call.granted);
    const length = Math.min(call.unsent.length, window, frameBytesMax);
    if (length <= 0) return false;
    const flagBits = length === call.unsent.length ? getLastFlags(call) : 0;
    socket.write(frameHeader(types.data, flagBits, call.stream, length));
    socket.write(call.unsent.subarray(0, length));
    call.unsent = call.unsent.subarray(length);
    call.granted -= length;
    windows.connection -= length;
  }
  return true;
}

/** The last frame of a unary call's body ends the stream. */
function getLastFlags({ onData }: Call): number {
  return onData === null ? flags.endStream : 0;
}

/** Certificates are not checked, because they do not affect how fast the server responds. */
function openSocket(url: URL): Socket {
  const address = { host: url.hostname, port: Number(url.port) };
  const socket =
    url.protocol === "https:"
      ? connectTls({ ...address, rejectUnauthorized: false, ALPNProtocols: ["h2"] })
      : connect(address);
  return socket.setNoDelay();
}
