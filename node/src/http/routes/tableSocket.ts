/**
 * A watched table over a WebSocket, for clients that cannot read server-sent events. Each event becomes one message:
 * `{"event": "change", "id": 17, "changes": […]}`. The route itself checks permissions and produces the events.
 *
 * Liveness assumes: a client that reads nothing loses its stream when other clients need the memory.
 */

import { type IncomingMessage, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { recordRefusal } from "../../lib/loadLimits.ts";
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { getClientNetwork } from "../clientAddress.ts";

/** Maximum number of unsent bytes, for all streams together. */
const unsentBytesMax = sizeBudget(32);
/** Close codes (RFC 6455 §7.4.1). */
const [normalClosure, goingAway] = [1000, 1001];

export type TableSockets = ReturnType<typeof serveTableSockets>;

/** @param dispatch the app's own handler for requests */
export function serveTableSockets(
  dispatch: (request: Request, env: { incoming: IncomingMessage }) => Response | Promise<Response>,
  streamsMax = 256,
) {
  const server = new WebSocketServer({ noServer: true, maxPayload: 1, perMessageDeflate: false });
  /** The network of each client, oldest client first. */
  const networks = new Map<WebSocket, string>();

  /**
   * Returns whether `network` may open another stream. At the limit, the network with the most streams loses its oldest
   * stream, provided that it has at least two more than `network`.
   */
  function makeRoomFor(network: string): boolean {
    if (networks.size < streamsMax) return true;
    recordRefusal("webSockets");
    const byNetwork = Map.groupBy(networks.keys(), (client) => networks.get(client));
    const largestGroup = [...byNetwork.values()].reduce((a, b) => (b.length > a.length ? b : a));
    const [oldest] = largestGroup;
    if (oldest === undefined || largestGroup.length < (byNetwork.get(network)?.length ?? 0) + 2)
      return false;
    networks.delete(oldest);
    oldest.terminate();
    return true;
  }

  /** The clients with the most unsent bytes are cut off first. */
  function dropLaggingClients(): void {
    const laggingClients = [...server.clients].filter(
      (client) => client.readyState === client.OPEN && client.bufferedAmount > 0,
    );
    let unsent = 0;
    for (const client of laggingClients.sort(
      (one, other) => one.bufferedAmount - other.bufferedAmount,
    )) {
      unsent += client.bufferedAmount;
      if (unsent <= unsentBytesMax) continue;
      recordRefusal("buffers");
      client.terminate();
    }
  }

  async function forwardEvents(reader: ReadableStreamDefaultReader<Uint8Array>, client: WebSocket) {
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      dropLaggingClients();
      const events = Buffer.from(piece.value)
        .toString()
        .split(/(?<=\n\n)/);
      await Promise.all(events.map((event) => send(client, event)));
    }
    client.close(normalClosure);
  }

  return {
    async accept(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
      const headers = new Headers({ accept: "text/event-stream" });
      for (const name of ["authorization", "origin", "last-event-id"]) {
        const value = request.headers[name];
        if (typeof value === "string") headers.set(name, value);
      }
      const streamRequest = new Request(`http://member${request.url}`, { headers });
      const response = await dispatch(streamRequest, { incoming: request });
      // Another route may take precedence over a watch with parameters in its path.
      const isStream = response.headers.get("content-type") === "text/event-stream";
      const reader = isStream ? response.body?.getReader() : undefined;
      if (reader === undefined) return refuse(socket, response.status, await response.text());
      const stop = () => void reader.cancel().catch(() => undefined);
      if (socket.destroyed) return stop();
      socket.once("close", stop);
      const network = getClientNetwork(request);
      if (!makeRoomFor(network)) return refuse(socket, 503, tooManySocketsProblem);
      server.handleUpgrade(request, socket, head, (client) => {
        networks.set(client, network);
        client.once("close", () => networks.delete(client));
        client.on("error", () => client.terminate());
        forwardEvents(reader, client).catch(() => client.terminate());
      });
    },
    close(): void {
      for (const client of server.clients) client.close(goingAway);
    },
  };
}

const tooManySocketsProblem = JSON.stringify({
  status: 503,
  code: "node.overloaded",
  outcome: "definite",
  detail:
    "too many WebSockets are open for watched tables: use another member, or server-sent events",
});

/** Resolves once the text has been written to the connection. The pieces of a large `state` become fragments of one message. */
function send(client: WebSocket, text: string): Promise<unknown> {
  const message = text.replace(/^event: (\w+)\nid: (\d+)\ndata: \{/, '{"event":"$1","id":$2,');
  return new Promise((resolve) => {
    // The stream's heartbeat.
    if (text.startsWith(":")) client.ping(undefined, undefined, resolve);
    else client.send(message.trimEnd(), { fin: text.endsWith("\n\n") }, resolve);
  });
}

function refuse(socket: Duplex, status: number, problem: string): void {
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    "content-type: application/problem+json",
    `content-length: ${Buffer.byteLength(problem)}`,
    "connection: close",
  ];
  socket.end(`${head.join("\r\n")}\r\n\r\n${problem}`, () => socket.destroy());
}
