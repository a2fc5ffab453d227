/** A gRPC connection for small calls of one method. It does not report which call a response belongs to. */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import {
  createFrameReader,
  createMessageReader,
  encodeBody,
  encodePreface,
  encodeRequest,
  encodeRequestHeaders,
  endsStream,
  isData,
  replyTo,
} from "./frames.ts";

export type GrpcConnection = {
  /** Starts a call. @param body made by `unaryBody` or `streamBody` */
  call(body: Buffer): void;
  isOpen(): boolean;
  close(): void;
};

export type GrpcEvents = {
  readonly onMessage: (message: Buffer) => void;
  /** The call or the connection ended. If no message arrived, the call failed: a rejected call has only a status. */
  readonly onEnd: () => void;
};

export const unaryBody = (message: Uint8Array): Buffer => encodeBody(message, { isLast: true });
export const streamBody = (message: Uint8Array): Buffer => encodeBody(message, { isLast: false });

/** @param path the method's path, such as "/etcdserverpb.KV/Put" */
export function openGrpc(url: URL, path: string, { onMessage, onEnd }: GrpcEvents): GrpcConnection {
  const requestHeaders = encodeRequestHeaders(url, path);
  const socket = openSocket(url);
  const readMessages = createMessageReader(onMessage);
  let stream = -1;
  socket.write(encodePreface());
  const readFrames = createFrameReader((frame) => {
    const reply = replyTo(frame);
    if (reply !== null) socket.write(reply);
    if (isData(frame)) readMessages(frame.payload);
    if (endsStream(frame)) onEnd();
  });
  socket.on("data", (bytes: Buffer) => {
    // As in gRPC's own clients, the acknowledgements and calls that follow from one read share a write.
    socket.cork();
    readFrames(bytes);
    socket.uncork();
  });
  // A "close" event follows every error.
  socket.on("error", () => undefined);
  socket.on("close", onEnd);
  return {
    call(body) {
      stream += 2;
      socket.write(
        encodeRequest(stream, stream === 1 ? requestHeaders.first : requestHeaders.later, body),
      );
    },
    isOpen: () => !socket.destroyed,
    close: () => socket.destroy(),
  };
}

/** Certificates are not checked, because they do not affect how fast the server responds. */
export function openSocket(url: URL): Socket {
  const address = { host: url.hostname, port: Number(url.port) };
  const socket =
    url.protocol === "https:"
      ? connectTls({ ...address, rejectUnauthorized: false, ALPNProtocols: ["h2"] })
      : connect(address);
  return socket.setNoDelay();
}
