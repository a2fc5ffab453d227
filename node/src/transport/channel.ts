/**
 * Frames over one TLS connection, from either end.
 *
 * The first frame is the hello. Until it is verified, the other side is unauthenticated, and stricter limits apply to it.
 */
import type { TLSSocket } from "node:tls";
import { createFrameReader } from "./frame.ts";
import type { Limits } from "./limits.ts";
import { type Rejection, rejection } from "./rejection.ts";
import { createWriter, type Drop } from "./writer.ts";

export type Channel = {
  /** The first frame; `null` if the channel ended before it came. */
  readonly firstFrame: Promise<Uint8Array | null>;
  /** Call it once the other side is verified: from then on, `onFrame` gets its frames. */
  listen(onFrame: (body: Uint8Array) => Rejection | null): void;
  /** Never blocks. Returns `null`, or why the frame was dropped. */
  send(frame: Uint8Array): Drop | null;
  /**
   * Called at each periodic keep-alive check (a sweep). Returns the number of consecutive sweeps since anything was
   * received.
   */
  countSilence(): number;
  reject(rejection: Rejection): void;
  /** Ends the connection once the buffer is sent, or after `closeMs`. */
  end(): Promise<void>;
  destroy(): void;
  readonly closed: Promise<void>;
};

export function openChannel(
  socket: TLSSocket,
  limits: Limits,
  onRejected: (rejection: Rejection) => void,
): Channel {
  const { promise: firstFrame, resolve: resolveFirst } = Promise.withResolvers<Uint8Array | null>();
  const { promise: closed, resolve: resolveClosed } = Promise.withResolvers<void>();
  let hasHello = false;
  let listener: ((body: Uint8Array) => Rejection | null) | null = null;
  let silentSweeps = 0;

  const writer = createWriter(socket, limits, () => {
    silentSweeps = 0;
  });
  const reader = createFrameReader(limits.helloBytesMax, (body) => {
    if (listener !== null) return listener(body);
    if (hasHello) return rejection("garbage", "a second frame before the response to the first");
    hasHello = true;
    clearTimeout(helloTimer);
    resolveFirst(body);
    return null;
  });
  const helloTimer = setTimeout(
    () => reject(rejection("timeout", `no hello within ${limits.helloMs} ms`)),
    limits.helloMs,
  );

  socket.on("data", (chunk: Uint8Array) => {
    silentSweeps = 0;
    // These bytes were in flight when the channel was rejected. Ignore them.
    if (socket.destroyed) return;
    const rejected = reader.push(chunk);
    if (rejected !== null) reject(rejected);
  });
  // Most errors come from the other side or the network. But if bytes were corrupted in transit, TLS cannot read them,
  // and Node.js leaves the connection open: it would stay silent until it timed out.
  socket.on("error", (error) => {
    socket.destroy();
    const code = "code" in error ? String(error.code) : "";
    if (code.startsWith("ERR_SSL_")) onRejected(rejection("garbage", `TLS: ${code}`));
  });
  socket.on("close", () => {
    clearTimeout(helloTimer);
    resolveFirst(null);
    resolveClosed();
  });

  function reject(rejected: Rejection): void {
    if (socket.destroyed) return;
    socket.destroy();
    onRejected(rejected);
  }

  return {
    firstFrame,
    listen: (onFrame) => {
      listener = onFrame;
      reader.setBytesMax(limits.frameBytesMax);
    },
    send: writer.write,
    countSilence: () => {
      silentSweeps += 1;
      return silentSweeps;
    },
    reject,
    end: () => {
      writer.flush();
      socket.end();
      const timer = setTimeout(() => socket.destroy(), limits.closeMs);
      return closed.finally(() => clearTimeout(timer));
    },
    destroy: () => socket.destroy(),
    closed,
  };
}
