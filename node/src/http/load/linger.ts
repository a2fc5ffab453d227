/**
 * Ends a connection whose client may still be sending.
 *
 * If a connection is closed with unread bytes, TCP resets it, and a client that still sends sees the reset instead of
 * the response. So incoming bytes are read and dropped for a while.
 *
 * @see RFC 9112, section 9.6
 */
import type { Socket } from "node:net";

export type LingerLimits = {
  /** Time for a client to read its last response and to close the connection. */
  readonly lingerMs: number;
  /** Maximum number of bytes that are read and dropped. */
  readonly lingerBytesMax: number;
};

const lingering = new WeakSet<Socket>();

/** Sends what is left to send, and closes the connection once the client has closed its side. */
export function linger(socket: Socket, { lingerMs, lingerBytesMax }: LingerLimits): void {
  if (lingering.has(socket)) return;
  lingering.add(socket);
  let remainingBytes = lingerBytesMax;
  // Nothing that arrives now is a request.
  socket.removeAllListeners("data");
  socket.on("data", ({ length }: Buffer) => {
    remainingBytes -= length;
    if (remainingBytes < 0) socket.destroy();
  });
  const timer = setTimeout(() => socket.destroy(), lingerMs).unref();
  socket.once("close", () => clearTimeout(timer));
  socket.end();
  socket.resume();
}
