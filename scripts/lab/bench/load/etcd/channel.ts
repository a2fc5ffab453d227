/**
 * A gRPC connection for requests and responses of any size: one call at a time, always of the same method. Unlike
 * `connection.ts` it follows HTTP/2's flow control, and reads why a call failed.
 */
import {
  decodeHeaders,
  findHeader,
  type Header,
  newTable,
} from "../../../../../node/src/http/http2/hpack.ts";
import { openSocket } from "./connection.ts";
import {
  createFrameReader,
  encodePreface,
  encodeRequestHeaders,
  endsStream,
  type Frame,
  flags,
  frameHeader,
  initialWindow,
  prefixBytes,
  replyTo,
  settingInitialWindow,
  types,
  windowUpdate,
  withPrefix,
} from "./frames.ts";

export type Channel = {
  /** @returns the response's message. @throws CallError */
  call(message: Uint8Array): Promise<Buffer>;
  /** Like `call`, but takes the result of `withPrefix`, and does not copy it. */
  callPrefixed(body: Buffer): Promise<Buffer>;
  isOpen(): boolean;
  close(): void;
};

export class CallError extends Error {
  override readonly name = "CallError";
  /** gRPC's status code. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const statuses = { deadlineExceeded: 4, unavailable: 14 } as const;

type Call = {
  readonly result: PromiseWithResolvers<Buffer>;
  readonly received: Buffer[];
  readonly headers: Header[];
  unsent: Buffer;
  /** Bytes of flow-control window that the server has granted to this stream, minus the bytes sent. */
  granted: number;
};

/** The largest frame that every server accepts. */
const frameBytesMax = 16_384;
/** A window update is sent to the server after this many bytes have been received. */
const windowUpdateBytes = 65_536;

/** @param silenceMsMax the connection is closed if nothing is sent or received for this long */
export function openChannel(url: URL, path: string, silenceMsMax = 60_000): Channel {
  const requestHeaders = encodeRequestHeaders(url, path);
  const headerTable = newTable();
  const socket = openSocket(url);
  const windows = { connection: initialWindow, stream: initialWindow };
  let currentCall: Call | null = null;
  let stream = -1;
  let receivedBytes = 0;
  let closeReason = "the connection was closed";

  function send(call: Call): void {
    while (call.unsent.length > 0) {
      const window = Math.min(windows.connection, windows.stream + call.granted);
      const length = Math.min(call.unsent.length, window, frameBytesMax);
      if (length <= 0) return;
      const flagBits = length === call.unsent.length ? flags.endStream : 0;
      socket.write(frameHeader(types.data, flagBits, stream, length));
      socket.write(call.unsent.subarray(0, length));
      call.unsent = call.unsent.subarray(length);
      call.granted -= length;
      windows.connection -= length;
    }
  }

  function onFrame(received: Frame): void {
    const { type, payload } = received;
    const reply = replyTo(received);
    if (reply !== null) socket.write(reply);
    const call = received.stream === stream ? currentCall : null;
    if (type === types.settings) windows.stream = parseInitialWindow(payload) ?? windows.stream;
    else if (type === types.windowUpdate) {
      if (received.stream === 0) windows.connection += payload.readUInt32BE(0);
      else if (call !== null) call.granted += payload.readUInt32BE(0);
    } else if (type === types.headers) {
      const headers = decodeHeaders(headerTable, payload) ?? [];
      call?.headers.push(...headers);
    } else if (type === types.data) {
      call?.received.push(payload);
      receivedBytes += payload.length;
    }
    if (call === null || !endsStream(received)) return;
    currentCall = null;
    settle(call);
  }

  const readFrames = createFrameReader(onFrame);
  socket.write(encodePreface());
  socket.on("data", (bytes: Buffer) => {
    socket.cork();
    readFrames(bytes);
    if (currentCall !== null) send(currentCall);
    socket.uncork();
    if (receivedBytes < windowUpdateBytes) return;
    socket.write(windowUpdate(receivedBytes));
    receivedBytes = 0;
  });
  socket.setTimeout(silenceMsMax, () =>
    socket.destroy(new Error(`no response for ${silenceMsMax} ms`)),
  );
  socket.on("error", (error) => {
    closeReason = error.message;
  });
  socket.on("close", () =>
    currentCall?.result.reject(new CallError(statuses.unavailable, closeReason)),
  );

  function callPrefixed(body: Buffer): Promise<Buffer> {
    if (socket.destroyed) return Promise.reject(new CallError(statuses.unavailable, closeReason));
    const result = Promise.withResolvers<Buffer>();
    currentCall = { result, received: [], headers: [], unsent: body, granted: 0 };
    stream += 2;
    const headers = Buffer.from(stream === 1 ? requestHeaders.first : requestHeaders.later);
    headers.writeUInt32BE(stream, 5);
    socket.cork();
    socket.write(headers);
    send(currentCall);
    socket.uncork();
    return result.promise;
  }

  return {
    call: (message) => callPrefixed(withPrefix(message)),
    callPrefixed,
    isOpen: () => !socket.destroyed,
    close: () => socket.destroy(),
  };
}

function settle({ result, received, headers }: Call): void {
  const status = findHeader(headers, "grpc-status");
  if (status === "0") result.resolve(Buffer.concat(received).subarray(prefixBytes));
  else if (status === undefined) {
    result.reject(new CallError(statuses.unavailable, "the call ended without a status"));
  } else {
    const message = decodeURIComponent(findHeader(headers, "grpc-message") ?? `status ${status}`);
    result.reject(new CallError(Number(status), message));
  }
}

/** @returns null if these settings leave the streams' initial window as it is */
function parseInitialWindow(settings: Buffer): number | null {
  for (let offset = 0; offset < settings.length; offset += 6) {
    if (settings.readUInt16BE(offset) === settingInitialWindow)
      return settings.readUInt32BE(offset + 2);
  }
  return null;
}
