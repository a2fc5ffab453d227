/**
 * Bounds the cost of clients that do not read their answers.
 *
 * Node.js stops reading from a client that does not take its answers, but only after it has parsed
 * every request in the bytes that came at once: some thousand, each with an answer. So requests
 * ahead of their answers are counted, the unread bytes are bounded over all connections, and a
 * client that does not take an answer in time loses its connection.
 *
 * This costs a few array operations a request. All connections are checked every `checkMs`, and
 * after every so many bytes of answers.
 */
import type { Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Count } from "../../runtime/ports.ts";
import { type LingerLimits, linger } from "./linger.ts";

export type ConnectionLimits = {
  /** Unanswered requests on one connection. */
  readonly aheadMax: number;
  /** Time for a client to take an answer, once it is there. */
  readonly takeMs: number;
  /** Bytes of answers that no client has taken, over all connections. */
  readonly unsentBytesMax: number;
  readonly checkMs: number;
} & LingerLimits;

export type Connections = {
  /** Returns false if the client was too far ahead, and its connection was cut. */
  admit(response: ServerResponse, socket: Socket): boolean;
  /** Call it after an answer of `bytes` was handed over for sending. */
  answered(bytes: number): void;
  /** The request whose answer comes next on this connection; `null` if all are answered. */
  underWay(socket: Socket): ServerResponse | null;
  cut(socket: Socket, reason: Cut): void;
};

/** Why a connection was closed without an answer. It is the label of the metric. */
export type Cut =
  /** There were too many unanswered requests. */
  | "ahead"
  /** An answer was not taken in time. */
  | "stalled"
  /** Too many bytes wait for all clients together, and this one has more of them than others. */
  | "unsent"
  /** Invalid HTTP came after a request that is still being answered. */
  | "broken";

type Connection = {
  /** The unanswered requests, in order. Some that are already answered may come before them. */
  readonly responses: ServerResponse[];
  /** The response to the newest request. */
  last: ServerResponse | null;
  /** The answer that the client has not taken, and since when. */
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
    let total = 0;
    for (const [socket, connection] of connections) {
      if (isStalled(connection, nowMs, limits.takeMs)) {
        cut(socket, "stalled");
        continue;
      }
      const bytes = unsentBytes(socket, connection);
      total += bytes;
      if (bytes > 0) unsent.push({ socket, bytes });
    }
    if (total <= limits.unsentBytesMax) return;
    for (const { socket, bytes } of unsent.sort((a, b) => b.bytes - a.bytes)) {
      cut(socket, "unsent");
      total -= bytes;
      if (total <= limits.unsentBytesMax) return;
    }
  }

  function cut(socket: Socket, reason: Cut): void {
    connections.delete(socket);
    socket.destroy();
    count("http_connections_dropped_total", { reason });
  }

  server.on("connection", (socket) => {
    const connection: Connection = { responses: [], last: null, waiting: null };
    connections.set(socket, connection);
    socket.once("close", () => connections.delete(socket));
    const closeAtOnce = socket.destroySoon.bind(socket);
    // node:http calls this after the last answer.
    socket.destroySoon = () => {
      if (connection.last?.req.complete === false) linger(socket, limits);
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
      connection.last = response;
      if (responses.length <= limits.aheadMax) return true;
      cut(socket, "ahead");
      return false;
    },
    answered(bytes) {
      bytesUnchecked += bytes;
      if (bytesUnchecked > limits.unsentBytesMax / 2) check();
    },
    underWay(socket) {
      const responses = connections.get(socket)?.responses ?? [];
      dropSent(responses);
      return responses[0] ?? null;
    },
    cut,
  };
}

function dropSent(responses: ServerResponse[]): void {
  while (responses[0]?.writableFinished === true) responses.shift();
}

function isStalled(connection: Connection, nowMs: number, takeMs: number): boolean {
  dropSent(connection.responses);
  const [first] = connection.responses;
  // If the answer is not ready yet, that is not the client's fault.
  if (first === undefined || !first.writableEnded) {
    connection.waiting = null;
    return false;
  }
  if (connection.waiting?.response !== first) {
    connection.waiting = { response: first, sinceMs: nowMs };
  }
  return nowMs - connection.waiting.sinceMs >= takeMs;
}

/** The unsent bytes on the socket, and in answers that wait for their turn. */
function unsentBytes(socket: Socket, { responses }: Connection): number {
  let bytes = socket.writableLength;
  for (const { socket: own, writableLength } of responses)
    if (own === null) bytes += writableLength;
  return bytes;
}
