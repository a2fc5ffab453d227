/**
 * Limits the number of connections, whatever their protocol. Idle ones are closed to make room.
 *
 * The address with the most idle connections loses its oldest ones first. So an attacker with thousands of connections
 * keeps nobody else out, and a new connection has time for its first request.
 */
import type { Socket } from "node:net";
import type { Count } from "../../runtime/ports.ts";
import { toClientNetwork } from "./fairQueue.ts";

export type ConnectionLimit = {
  /** Adds a new connection. */
  add(socket: Socket): void;
  /** Sets how to tell whether the connection is busy. @param socket the same, or TLS over it */
  setBusyCheck(socket: Socket, isBusy: () => boolean): void;
  /** Closes a few idle connections. */
  makeRoom(): void;
};

type TrackedConnection = {
  readonly socket: Socket;
  readonly address: string;
  readonly sinceMs: number;
  /** Whether the connection has an open call. */
  isBusy: () => boolean;
};

/** Closing all at once would hold up everybody else, because each takes its time. */
const closedAtOnce = 64;
/** Searching for idle connections takes a millisecond, and clients may connect as often as they like. */
const everyMs = 20;

/** Slots that are kept free for new connections, but at most an eighth of all: a full server would refuse them. */
const freeMax = 1_024;

/**
 * @param connectionsMax beyond it, the server refuses new connections
 * @param graceMs time for a new connection to send a request before it may be closed
 */
export function createConnectionLimit(
  connectionsMax: number,
  graceMs: number,
  count: Count,
): ConnectionLimit {
  const softLimit = connectionsMax - Math.min(freeMax, Math.floor(connectionsMax / 8));
  const connections = new Map<string, TrackedConnection>();
  let scannedMs = Number.NEGATIVE_INFINITY;

  /** Idle connections by address, oldest first. */
  function listIdle(nowMs: number): Socket[][] {
    const addresses = new Map<string, Socket[]>();
    for (const { socket, address, sinceMs, isBusy } of connections.values()) {
      if (nowMs - sinceMs < graceMs || isBusy()) continue;
      const sockets = addresses.get(address);
      if (sockets === undefined) addresses.set(address, [socket]);
      else sockets.push(socket);
    }
    return [...addresses.values()];
  }

  function makeRoom(): void {
    const nowMs = performance.now();
    if (nowMs - scannedMs < everyMs) return;
    scannedMs = nowMs;
    for (const socket of pickFromLongest(listIdle(nowMs), closedAtOnce)) {
      socket.destroy();
      count("http_connections_dropped_total", { reason: "idle" });
    }
  }

  return {
    add(socket) {
      const name = connectionKey(socket);
      const address = toClientNetwork(socket.remoteAddress);
      connections.set(name, { socket, address, sinceMs: performance.now(), isBusy: () => false });
      socket.once("close", () => connections.delete(name));
      if (connections.size > softLimit) makeRoom();
    },
    setBusyCheck(socket, isBusy) {
      const connection = connections.get(connectionKey(socket));
      if (connection !== undefined) connection.isBusy = isBusy;
    },
    makeRoom,
  };
}

/** A TLS socket and the socket below it have the same remote address and port. */
function connectionKey({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

/** Takes one from each of the longest lists, then from those that are now as long. */
function pickFromLongest(lists: readonly Socket[][], atMost: number): readonly Socket[] {
  const chosen: Socket[] = [];
  let longest = lists.reduce((most, { length }) => Math.max(most, length), 0);
  for (; longest > 0; longest -= 1) {
    for (const list of lists) {
      if (list.length < longest) continue;
      chosen.push(...list.splice(0, 1));
      if (chosen.length === atMost) return chosen;
    }
  }
  return chosen;
}
