/**
 * Limits the number of connections, whatever their protocol. Idle connections are closed to make room.
 *
 * The oldest idle connections of the address that has the most are closed first. So an attacker with thousands of
 * connections cannot lock out other clients, and a new connection has time for its first request.
 */
import type { Socket } from "node:net";
import { toClientNetwork } from "../../runtime/network/addresses.ts";
import { getRemoteAddress } from "../../runtime/network/proxyProtocol.ts";
import type { Count } from "../../runtime/ports.ts";

export type ConnectionLimit = {
  /** Adds a new connection. */
  add(socket: Socket): void;
  /**
   * Sets the function that checks whether the connection is busy.
   * @param socket the socket that was passed to `add`, or a TLS socket on top of it
   */
  setBusyCheck(socket: Socket, isBusy: () => boolean): void;
  /** Closes a few idle connections. */
  closeIdleConnections(): void;
};

type TrackedConnection = {
  readonly socket: Socket;
  readonly address: string;
  readonly sinceMs: number;
  /** Whether the connection has an open call. */
  isBusy: () => boolean;
};

/**
 * Maximum number of connections closed in one scan. Each close takes time, so closing all at once would delay other
 * clients.
 */
const closedPerScanMax = 64;
/**
 * Minimum time between scans for idle connections. A scan takes a millisecond, and clients may connect as often as they
 * like.
 */
const scanIntervalMs = 20;

/**
 * Number of slots that are kept free for new connections, which a full server would refuse. At most an eighth of all
 * slots are kept free.
 */
const reservedSlotsMax = 1_024;

/**
 * @param connectionsMax above this number, the server refuses new connections
 * @param graceMs time for a new connection to send a request before it may be closed
 */
export function createConnectionLimit(
  connectionsMax: number,
  graceMs: number,
  count: Count,
): ConnectionLimit {
  const softLimit = connectionsMax - Math.min(reservedSlotsMax, Math.floor(connectionsMax / 8));
  const connections = new Map<string, TrackedConnection>();
  let lastScanMs = Number.NEGATIVE_INFINITY;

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

  function closeIdleConnections(): void {
    const nowMs = performance.now();
    if (nowMs - lastScanMs < scanIntervalMs) return;
    lastScanMs = nowMs;
    for (const socket of pickFromLongest(listIdle(nowMs), closedPerScanMax)) {
      socket.destroy();
      count("http_connections_dropped_total", { reason: "idle" });
    }
  }

  return {
    add(socket) {
      const name = connectionKey(socket);
      const address = toClientNetwork(getRemoteAddress(socket));
      connections.set(name, { socket, address, sinceMs: performance.now(), isBusy: () => false });
      socket.once("close", () => connections.delete(name));
      if (connections.size > softLimit) closeIdleConnections();
    },
    setBusyCheck(socket, isBusy) {
      const connection = connections.get(connectionKey(socket));
      if (connection !== undefined) connection.isBusy = isBusy;
    },
    closeIdleConnections,
  };
}

/** A TLS socket and the socket below it have the same remote address and port. */
function connectionKey({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

/** Picks up to `countMax` sockets, always from the front of the lists that are currently the longest. */
function pickFromLongest(lists: readonly Socket[][], countMax: number): readonly Socket[] {
  const chosen: Socket[] = [];
  let longest = lists.reduce((maxLength, { length }) => Math.max(maxLength, length), 0);
  for (; longest > 0; longest -= 1) {
    for (const list of lists) {
      if (list.length < longest) continue;
      chosen.push(...list.splice(0, 1));
      if (chosen.length === countMax) return chosen;
    }
  }
  return chosen;
}
