/**
 * Limits how many clients are read from in one turn of the event loop while calls are being refused.
 *
 * A refused call still has to be parsed, and clients that do not wait can send more calls than a node can even refuse.
 * Node.js reads from every connection that has bytes before it does anything else. So the connections with clients'
 * calls take turns: most are paused, and TCP leaves their data with the sender. Requests for the node's status, and the
 * members, are always read, and wait for few others.
 *
 * Once calls are refused, at most `readingMax` of the connections that brought a call are read, plus those on which
 * Node.js has just sent a response, until their next call.
 */
import type { Socket } from "node:net";

export type TurnLimits = {
  /** The fewest and the most connections that are read at a time. */
  readonly readingMin: number;
  readonly readingMax: number;
  /** If calls take longer than this in a turn of the loop, the next turn has fewer. */
  readonly callsMs: number;
  /** A connection that brings nothing for this long makes room for the next. */
  readonly turnMs: number;
  /** How long connections still take turns after the last refusal. */
  readonly cooldownMs: number;
};

/** A refusal costs about 20 µs on an idle machine, and ten times that on a busy one. */
export const turnLimits: TurnLimits = {
  readingMin: 16,
  readingMax: 64,
  callsMs: 8,
  turnMs: 5,
  cooldownMs: 1_000,
};

export type SocketRotation = {
  /** A call came on this connection. */
  arrived(socket: Socket): void;
  /** A call was refused. */
  refused(): void;
};

export function createSocketRotation(limits: TurnLimits): SocketRotation {
  const readLimit = createAdaptiveLimit(limits);
  const queue = createQueue(readLimit.allowed);
  /** Connections that brought a call in this turn of the loop. They are paused at its end. */
  let arrivals: Socket[] = [];
  let refusedMs = Number.NEGATIVE_INFINITY;
  let rotating: NodeJS.Timeout | null = null;

  /** Runs after the turn's reads, because until then Node.js itself resumes answered connections. */
  function endTurn(): void {
    const arrived = arrivals;
    arrivals = [];
    if (rotating === null) return;
    readLimit.end();
    queue.putBack(arrived);
  }

  function rotate(): void {
    if (performance.now() - refusedMs <= limits.cooldownMs) {
      queue.rotate();
      return;
    }
    if (rotating !== null) clearInterval(rotating);
    rotating = null;
    queue.clear();
  }

  return {
    arrived(socket) {
      if (rotating === null) return;
      if (arrivals.length === 0) {
        readLimit.start();
        setImmediate(endTurn);
      }
      arrivals.push(socket);
    },
    refused() {
      refusedMs = performance.now();
      rotating ??= setInterval(rotate, limits.turnMs).unref();
    },
  };
}

/** The connections that take turns: some are read, the others are paused. */
function createQueue(allowed: () => number) {
  /** Paused connections, in the order in which they are read next. */
  const waiting = new Set<Socket>();
  const reading = new Set<Socket>();
  /** Connections in `reading` that were added since the last rotation. */
  let fresh = new Set<Socket>();

  function pause(socket: Socket): void {
    reading.delete(socket);
    if (socket.destroyed) return;
    socket.pause();
    waiting.add(socket);
  }

  function fill(): void {
    for (const socket of waiting) {
      if (reading.size >= allowed()) return;
      waiting.delete(socket);
      if (socket.destroyed) continue;
      socket.resume();
      reading.add(socket);
      fresh.add(socket);
    }
  }

  return {
    /** Moves connections to the end, because they had their turn. */
    putBack(sockets: readonly Socket[]): void {
      for (const socket of sockets) pause(socket);
      fill();
    },
    /** Moves connections that brought nothing since the last rotation to the end. */
    rotate(): void {
      for (const socket of reading) if (!fresh.has(socket)) pause(socket);
      fresh = new Set();
      fill();
    },
    /** Reads from all connections again. */
    clear(): void {
      for (const socket of waiting) socket.resume();
      waiting.clear();
      reading.clear();
      fresh.clear();
    },
  };
}

const shrinkBy = 0.7;

/** Adapts how many connections are read at a time: as many as a short turn can handle. */
function createAdaptiveLimit({ readingMin, readingMax, callsMs }: TurnLimits) {
  let allowed = readingMax;
  let sinceMs = 0;
  return {
    start() {
      sinceMs = performance.now();
    },
    end() {
      allowed =
        performance.now() - sinceMs > callsMs
          ? Math.max(readingMin, Math.floor(allowed * shrinkBy))
          : Math.min(readingMax, allowed + 1);
    },
    allowed: () => allowed,
  };
}
