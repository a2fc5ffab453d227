/**
 * The stream behind the console: one document a second over a WebSocket, and another at once when the leader changes.
 *
 * Web pages may read it like `/status`: it takes no token, shows no keys, and accepts no messages. All
 * streams share one document, so a stream costs one write a second.
 *
 * Liveness assumes: a client that reads nothing for a while is disconnected, so it cannot block the node.
 */

import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { recordRefusal } from "../../lib/loadLimits.ts";
import type { LiveReport } from "../../runtime/api/liveReport.ts";
import { printable } from "../../runtime/lib/printable.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import type { Count } from "../../runtime/ports.ts";
import { getClientNetwork } from "../clientAddress.ts";

export const livePath = "/ws/metrics";

/** Whether a request asks for the stream. */
export function isLiveStreamRequest({ url = "", headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket" && url.split("?", 1)[0] === livePath;
}

export type LiveLimits = {
  /**
   * Maximum number of streams at once. When it is exceeded, the oldest stream of the network with the most streams is
   * closed.
   */
  readonly streamsMax: number;
  /** Documents in a row that a client may fail to read. */
  readonly missedMax: number;
  readonly everyMs: number;
  /** How often to check for a new leader. */
  readonly pollIntervalMs: number;
};

export const liveLimits: LiveLimits = {
  streamsMax: 256,
  missedMax: 30,
  everyMs: 1_000,
  pollIntervalMs: 200,
};

export type Live = {
  /** Begins the stream for a request that asks for it. */
  accept(request: IncomingMessage, socket: Duplex, head: Buffer): void;
  /** Notifies all clients that this node is shutting down, so that they connect to another one. */
  close(): void;
};

type Client = { readonly socket: WebSocket; readonly network: string; missedCount: number };

export function serveLive(
  { live }: Pick<NodeApi, "live">,
  count: Count,
  limits: LiveLimits = liveLimits,
): Live {
  const sockets = new WebSocketServer({ noServer: true, maxPayload: 1, perMessageDeflate: false });
  const clients = new Set<Client>();
  let timer: NodeJS.Timeout | null = null;
  let lastSent = { atMs: Number.NEGATIVE_INFINITY, leadership: "" };

  function poll(): void {
    const report = live();
    const leadership = leadershipKey(report);
    const nowMs = performance.now();
    // A timer that fires slightly early must not delay the document by a whole poll interval.
    const hasIntervalPassed = nowMs - lastSent.atMs >= limits.everyMs - limits.pollIntervalMs / 2;
    if (!hasIntervalPassed && leadership === lastSent.leadership) return;
    lastSent = { atMs: nowMs, leadership };
    const text = formatReport(report);
    for (const client of clients) sendTo(client, text);
  }

  function sendTo(client: Client, text: string): void {
    // If the previous document is still unsent, skip this one: it would also be out of date by the time the client
    // reads it.
    client.missedCount = client.socket.bufferedAmount > 0 ? client.missedCount + 1 : 0;
    if (client.missedCount === 0) client.socket.send(text);
    else if (client.missedCount > limits.missedMax) drop(client, "stalled");
  }

  function drop(client: Client, reason: string): void {
    clients.delete(client);
    client.socket.terminate();
    count("http_connections_dropped_total", { reason });
  }

  function addClient(client: Client): void {
    clients.add(client);
    client.socket.on("error", () => client.socket.terminate());
    client.socket.once("close", () => {
      clients.delete(client);
      if (clients.size > 0 || timer === null) return;
      clearInterval(timer);
      timer = null;
    });
    if (clients.size > limits.streamsMax) {
      recordRefusal("webSockets");
      drop(findClientToDrop(clients), "too-many");
    }
    timer ??= setInterval(poll, limits.pollIntervalMs).unref();
    client.socket.send(formatReport(live()));
  }

  return {
    accept(request, socket, head) {
      const network = getClientNetwork(request);
      sockets.handleUpgrade(request, socket, head, (opened) => {
        count("http_requests_total", { path: livePath, status: "101" });
        addClient({ socket: opened, network, missedCount: 0 });
      });
    },
    close() {
      for (const { socket } of clients) socket.close(goingAway);
    },
  };
}

/** The WebSocket close code 1001, "going away" (RFC 6455 §7.4.1). */
const goingAway = 1001;

function formatReport(report: LiveReport): string {
  return printable(JSON.stringify(report));
}

function leadershipKey({ status, health }: LiveReport): string {
  return `${status.leader?.wallet} ${status.term} ${status.role} ${health.ok}`;
}

/** The oldest client of the network with the most streams. */
function findClientToDrop(clients: ReadonlySet<Client>): Client {
  const networks = Map.groupBy(clients, ({ network }) => network);
  const [client] = [...networks.values()].reduce((largest, sockets) =>
    sockets.length > largest.length ? sockets : largest,
  );
  if (client === undefined) throw new Error("there is no stream to end");
  return client;
}
