/**
 * Bounds the cost of clients that do not read their responses.
 *
 * Node.js stops reading from such a client, but only after it has parsed every request in the bytes that arrived at
 * once: thousands, each with a response. So pipelined requests are counted, the unread bytes are bounded over all
 * connections, and a client that does not read a response in time loses its connection.
 *
 * This costs a few array operations per request. All connections are checked every `checkMs`, and after a certain
 * amount of response bytes.
 */

import type { Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { recordRefusal } from "../../lib/loadLimits.ts";
import type { Count } from "../../runtime/ports.ts";
import { type LingerLimits, linger } from "./linger.ts";

export type ConnectionLimits = {
  /** Maximum number of unanswered requests on one connection. */
  readonly pipelinedMax: number;
  /** Time for a client to read a response once it is ready. */
  readonly readTimeoutMs: number;
  /** Maximum number of unread response bytes, over all connections. */
  readonly unsentBytesMax: number;
  readonly checkMs: number;
} & LingerLimits;

export type Connections = {
  /** Returns false if the client has pipelined too many requests, and its connection was closed. */
  admit(response: ServerResponse, socket: Socket): boolean;
  /** Call it after a response of `bytes` was handed over for sending. */
  recordResponse(bytes: number): void;
  /** The response that is sent next on this connection; `null` if all requests are answered. */
  currentResponse(socket: Socket): ServerResponse | null;
  drop(socket: Socket, reason: DropReason): void;
};

/** Why a connection was closed without a response. It is the label of the metric. */
export type DropReason =
  /** There were too many unanswered requests. */
  | "ahead"
  /** A response was not read in time. */
  | "stalled"
  /** The unread bytes of all clients together exceeded the limit, and this client had the most. */
  | "unsent"
  /** Invalid HTTP came after a request that is still being answered. */
  | "broken";

type Connection = {
  /**
   * The responses to the unanswered requests, in order. The list may still begin with responses that have been sent.
   */
  readonly responses: ServerResponse[];
  /** The response to the newest request. */
  lastResponse: ServerResponse | null;
  /** The response that the client has not read, and since when. */
  waiting: { readonly response: ServerResponse; readonly sinceMs: number } | null;
};

export function watchConnections(
  server: Server,
  limits: ConnectionLimits,
  count: Count,
): Connections {
  const connections = new Map<Socket, Connection>();
  let bytesUnchecked = 0;

  function check(): void {
    bytesUnchecked = 0;
    const nowMs = performance.now();
    const unsent: { readonly socket: Socket; readonly bytes: number }[] = [];
    let totalBytes = 0;
    for (const [socket, connection] of connections) {
      if (isStalled(connection, nowMs, limits.readTimeoutMs)) {
        drop(socket, "stalled");
        continue;
      }
      const bytes = unsentBytes(socket, connection);
      totalBytes += bytes;
      if (bytes > 0) unsent.push({ socket, bytes });
    }
    if (totalBytes <= limits.unsentBytesMax) return;
    recordRefusal("buffers");
    for (const { socket, bytes } of unsent.sort((a, b) => b.bytes - a.bytes)) {
      drop(socket, "unsent");
      totalBytes -= bytes;
      if (totalBytes <= limits.unsentBytesMax) return;
    }
  }

  function drop(socket: Socket, reason: DropReason): void {
    connections.delete(socket);
    socket.destroy();
    count("http_connections_dropped_total", { reason });
  }

  server.on("connection", (socket) => {
    const connection: Connection = { responses: [], lastResponse: null, waiting: null };
    connections.set(socket, connection);
    socket.once("close", () => connections.delete(socket));
    const closeAtOnce = socket.destroySoon.bind(socket);
    // node:http calls this after the last response.
    socket.destroySoon = () => {
      if (connection.lastResponse?.req.complete === false) linger(socket, limits);
      else closeAtOnce();
    };
  });
  const timer = setInterval(check, limits.checkMs).unref();
  server.once("close", () => clearInterval(timer));

  return {
    admit(response, socket) {
      const connection = connections.get(socket);
      if (connection === undefined) return false;
      const { responses } = connection;
      dropSent(responses);
      responses.push(response);
      connection.lastResponse = response;
      if (responses.length <= limits.pipelinedMax) return true;
      drop(socket, "ahead");
      return false;
    },
    recordResponse(bytes) {
      bytesUnchecked += bytes;
      if (bytesUnchecked > limits.unsentBytesMax / 2) check();
    },
    currentResponse(socket) {
      const responses = connections.get(socket)?.responses ?? [];
      dropSent(responses);
      return responses[0] ?? null;
    },
    drop,
  };
}

function dropSent(responses: ServerResponse[]): void {
  while (responses[0]?.writableFinished === true) responses.shift();
}

function isStalled(connection: Connection, nowMs: number, readTimeoutMs: number): boolean {
  dropSent(connection.responses);
  const [oldestResponse] = connection.responses;
  // If the response is not ready yet, that is not the client's fault.
  if (oldestResponse === undefined || !oldestResponse.writableEnded) {
    connection.waiting = null;
    return false;
  }
  if (connection.waiting?.response !== oldestResponse) {
    connection.waiting = { response: oldestResponse, sinceMs: nowMs };
  }
  return nowMs - connection.waiting.sinceMs >= readTimeoutMs;
}

/** The unsent bytes on the socket, and in responses that wait for their turn. */
function unsentBytes(socket: Socket, { responses }: Connection): number {
  let bytes = socket.writableLength;
  for (const { socket: assignedSocket, writableLength } of responses)
    if (assignedSocket === null) bytes += writableLength;
  return bytes;
}
