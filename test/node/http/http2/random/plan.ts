/** Generates a random plan for what an HTTP/2 client does on one connection. */
import type { Random } from "../../../../../scripts/lib/random.ts";

export type Plan = {
  readonly isSecure: boolean;
  /** The client reads its socket in bursts, so the kernel's buffers fill. */
  readonly isLineSlow: boolean;
  readonly isPadded: boolean;
  readonly connectionWindow: number;
  readonly settings: Settings;
  /** Each is sent once that share of the response bytes has arrived. */
  readonly changes: readonly { readonly share: number; readonly settings: Settings }[];
  readonly calls: readonly Call[];
};

export type Settings = {
  readonly initialWindowSize: number;
  readonly maxFrameSize: number;
  readonly headerTableSize: number;
};

export type Call = {
  /**
   * The server responds with one gRPC message, with pieces that each wait for `drain`, or through its HTTP/1 server.
   */
  readonly kind: "message" | "pieces" | "http1";
  readonly requestBytes: number;
  /** Whether the server learns the request's length before its bytes. */
  readonly isAnnounced: boolean;
  readonly answerBytes: number;
  readonly pieceBytes: number;
  readonly isServerSlow: boolean;
  readonly isClientSlow: boolean;
  /** The call begins after this many turns of the event loop. */
  readonly delayTurns: number;
  /** The client cancels once it has this many bytes of the response. `request` cancels while it is still sending. */
  readonly cancelAt: number | "request" | null;
};

/** With a large window the client sends nothing during a response, so only the server can resume it. */
const largeWindows = [2 ** 22, 2 ** 24, 2 ** 30];
const allWindows = [1, 100, 16_384, 65_535, 2 ** 18, 2 ** 20, ...largeWindows];
/** The limits of a frame, of the first window, and of what a connection buffers. */
const edges = [16_384, 65_535, 262_144];
/** Further calls on a connection are refused once 10 MiB of responses are waiting. */
const totalResponseBytesMax = 8 * 2 ** 20;
/** Keeps a round short, however small its windows are. */
const roundTripsMax = 200;

export function drawPlan(random: Random): Plan {
  const windows = random.chance(0.3) ? largeWindows : allWindows;
  const first = drawSettings(random, windows);
  const changes = Array.from({ length: random.pick([0, 0, 1, 4]) }, () => ({
    share: random.float(),
    settings: drawSettings(random, windows),
  })).sort((one, other) => one.share - other.share);
  const all = [first, ...changes.map(({ settings }) => settings)];
  const window = Math.min(...all.map(({ initialWindowSize }) => initialWindowSize));
  const count = random.pick([1, 1, 2, 5, 20]);
  const bytesMax = Math.min(Math.floor(totalResponseBytesMax / count), window * roundTripsMax);
  return {
    isSecure: random.chance(0.4),
    isLineSlow: random.chance(0.3),
    isPadded: random.chance(0.2),
    connectionWindow: random.pick(windows.filter((size) => size >= 65_535)),
    settings: first,
    changes,
    calls: Array.from({ length: count }, () => drawCall(random, bytesMax)),
  };
}

function drawSettings(random: Random, windows: readonly number[]): Settings {
  const window = random.pick(windows);
  return {
    initialWindowSize: random.chance(0.5) ? window : random.integer(Math.ceil(window / 2), window),
    maxFrameSize: random.pick([16_384, random.integer(16_384, 2 ** 20), 2 ** 24 - 1]),
    headerTableSize: random.pick([4_096, 4_096, 0, 100]),
  };
}

function drawCall(random: Random, responseBytesMax: number): Call {
  const answerBytes = drawSize(random, responseBytesMax);
  const cancelAt = random.chance(0.3) ? "request" : random.integer(0, answerBytes);
  return {
    kind: random.pick(["message", "pieces", "http1"]),
    requestBytes: drawSize(random, 600_000),
    isAnnounced: random.chance(0.5),
    answerBytes,
    pieceBytes: Math.max(1, drawSize(random, 600_000), Math.ceil(answerBytes / 500)),
    isServerSlow: random.chance(0.3),
    isClientSlow: random.chance(0.3),
    delayTurns: random.pick([0, 0, random.integer(1, 50)]),
    cancelAt: random.chance(0.2) ? cancelAt : null,
  };
}

function drawSize(random: Random, max: number): number {
  const nearEdge = random.pick(edges) + random.integer(-10, 10);
  const size = random.pick([0, random.integer(1, 100), nearEdge, random.integer(0, max), max]);
  return Math.min(size, max);
}
