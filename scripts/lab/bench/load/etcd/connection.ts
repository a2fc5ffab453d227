/** A gRPC connection that carries one call at a time, always of the same method. */
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import {
  bodyOf,
  createFrameReader,
  createMessageReader,
  endsStream,
  greeting,
  headOf,
  isData,
  replyTo,
  requestOn,
} from "./frames.ts";

export type GrpcConnection = {
  /** Begins a call. @param body made by `unaryBody` or `streamBody` */
  call(body: Buffer): void;
  close(): void;
};

export type GrpcEvents = {
  readonly onMessage: (message: Buffer) => void;
  /** The call or the connection ended. Without a message it failed: refusals have only a status. */
  readonly onEnd: () => void;
};

export const unaryBody = (message: Uint8Array): Buffer => bodyOf(message, { isLast: true });
export const streamBody = (message: Uint8Array): Buffer => bodyOf(message, { isLast: false });

/** @param path the method's path, such as "/etcdserverpb.KV/Put" */
export function openGrpc(url: URL, path: string, { onMessage, onEnd }: GrpcEvents): GrpcConnection {
  const head = headOf(url, path);
  const address = { host: url.hostname, port: Number(url.port), noDelay: true };
  // Certificates are not checked: whose they are has no bearing on how fast the server answers.
  const socket =
    url.protocol === "https:"
      ? connectTls({ ...address, rejectUnauthorized: false, ALPNProtocols: ["h2"] })
      : connect(address);
  const readMessages = createMessageReader(onMessage);
  let stream = -1;
  socket.write(greeting());
  socket.on(
    "data",
    createFrameReader((frame) => {
      const reply = replyTo(frame);
      if (reply !== null) socket.write(reply);
      if (isData(frame)) readMessages(frame.payload);
      if (endsStream(frame)) onEnd();
    }),
  );
  // "close" follows.
  socket.on("error", () => undefined);
  socket.on("close", onEnd);
  return {
    call(body) {
      stream += 2;
      socket.write(requestOn(stream, stream === 1 ? head.first : head.later, body));
    },
    close: () => socket.destroy(),
  };
}
