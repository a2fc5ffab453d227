/**
 * Serves the node's API on a Unix socket, on which every caller is one user. No credential exists that could leak.
 *
 * Safety assumes: only that user's programs can reach the socket's folder.
 */
import { once } from "node:events";
import { chmod, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { bindUser } from "./credentials/certificate.ts";
import { detectProtocol, type Http2 } from "./protocols.ts";
import type { Http1 } from "./streamSocket.ts";

export type UserSocketOptions = {
  readonly http1: Http1;
  readonly http2: Http2;
  /** Time for a client to send its first bytes. */
  readonly waitMs: number;
};

/** These connections do not count towards the limit of the node's port, so each socket has its own. */
const connectionsMax = 64;

/**
 * Replaces whatever is at `path`.
 * @returns a function that closes the socket and its connections
 */
export async function openUserSocket(
  path: string,
  user: string,
  { http1, http2, waitMs }: UserSocketOptions,
): Promise<() => void> {
  const server = createServer({ allowHalfOpen: true }, http1.serve);
  server.maxConnections = connectionsMax;
  const destroyAll = detectProtocol(server, {
    http2,
    waitMs,
    onTimeout: (socket) => socket.destroy(),
  });
  server.on("connection", (socket) => bindUser(socket, user));
  await rm(path, { force: true });
  await once(server.listen(path), "listening");
  // Accepting fails while the process has too many open files. The client then connects again.
  server.on("error", () => undefined);
  const close = (): void => {
    server.close();
    destroyAll();
  };
  // A container's user depends on its image.
  await chmod(path, 0o666).catch((error: unknown) => {
    close();
    throw error;
  });
  return close;
}
