/**
 * Limits how many clients are read from in one turn of the event loop while calls are being refused.
 *
 * A refused call still has to be parsed, and clients that do not wait can send more calls than a node can even refuse.
 * Node.js reads from every connection that has bytes before it does anything else. So the connections that carry
 * clients' calls take turns: most are paused, and TCP backpressure holds their data at the sender. Status requests and
 * connections from members are always read, and wait behind few other connections.
 *
 * Once calls are refused, at most `readingMax` of the connections that have carried a call are read. Connections on
 * which Node.js has just sent a response are also read, until their next call.
 */
import type { Socket } from "node:net";

export type TurnLimits = {
  /** The minimum and maximum number of connections that are read at a time. */
  readonly readingMin: number;
  readonly readingMax: number;
  /** If calls take longer than this in one turn of the event loop, fewer connections are read in the next turn. */
  readonly callsMs: number;
  /** A connection that sends nothing for this long gives up its turn to the next connection. */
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
  /** Called when a call arrives on this connection. */
  onCall(socket: Socket): void;
  /** Called when a call is refused. */
  onRefusal(): void;
};

export function createSocketRotation(limits: TurnLimits): SocketRotation {
  const readLimit = createAdaptiveLimit(limits);
  const queue = createQueue(readLimit.allowed);
  /** Connections on which a call arrived in this turn of the event loop. They are paused at the end of the turn. */
  let arrivals: Socket[] = [];
  let lastRefusalMs = Number.NEGATIVE_INFINITY;
  let rotationTimer: NodeJS.Timeout | null = null;

  /** Runs after the turn's reads, because until then Node.js itself resumes answered connections. */
  function endTurn(): void {
    const arrived = arrivals;
    arrivals = [];
    if (rotationTimer === null) return;
    readLimit.end();
    queue.requeue(arrived);
  }

  function rotate(): void {
    if (performance.now() - lastRefusalMs <= limits.cooldownMs) {
      queue.rotate();
      return;
    }
    if (rotationTimer !== null) clearInterval(rotationTimer);
    rotationTimer = null;
    queue.clear();
  }

  return {
    onCall(socket) {
      if (rotationTimer === null) return;
      if (arrivals.length === 0) {
        readLimit.start();
        setImmediate(endTurn);
      }
      arrivals.push(socket);
    },
    onRefusal() {
      lastRefusalMs = performance.now();
      rotationTimer ??= setInterval(rotate, limits.turnMs).unref();
    },
  };
}

/** The connections that take turns: some are read, the others are paused. */
function createQueue(allowed: () => number) {
  /** Paused connections, in the order in which they are read next. */
  const waiting = new Set<Socket>();
  const reading = new Set<Socket>();
  /** Connections in `reading` that were added since the last rotation. */
  let recentlyResumed = new Set<Socket>();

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
      recentlyResumed.add(socket);
    }
  }

  return {
    /** Moves connections that have had their turn to the back of the queue. */
    requeue(sockets: readonly Socket[]): void {
      for (const socket of sockets) pause(socket);
      fill();
    },
    /** Moves connections that have sent nothing since the last rotation to the back of the queue. */
    rotate(): void {
      for (const socket of reading) if (!recentlyResumed.has(socket)) pause(socket);
      recentlyResumed = new Set();
      fill();
    },
    /** Reads from all connections again. */
    clear(): void {
      for (const socket of waiting) socket.resume();
      waiting.clear();
      reading.clear();
      recentlyResumed.clear();
    },
  };
}

const shrinkFactor = 0.7;

/** Adapts how many connections are read at a time: as many as a short turn can handle. */
function createAdaptiveLimit({ readingMin, readingMax, callsMs }: TurnLimits) {
  let allowed = readingMax;
  let turnStartedMs = 0;
  return {
    start() {
      turnStartedMs = performance.now();
    },
    end() {
      allowed =
        performance.now() - turnStartedMs > callsMs
          ? Math.max(readingMin, Math.floor(allowed * shrinkFactor))
          : Math.min(readingMax, allowed + 1);
    },
    allowed: () => allowed,
  };
}
