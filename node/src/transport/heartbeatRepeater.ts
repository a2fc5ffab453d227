/**
 * Repeats a leader's heartbeats while its main thread is busy.
 *
 * A node does all its work on one thread, and some work takes long, such as a large deletion or a garbage collection.
 * The other members would consider the leader dead and vote it out. So a second thread keeps the leader's last
 * heartbeats. When the main thread is late, the second thread resends them over its own connections, until the main
 * thread is back or `repeatMsMax` has passed. A leader that hangs forever has to be replaced, and so does a leader that
 * stalls too often (repeatBudget.ts).
 *
 * Safety assumes that a message may be duplicated and delayed (the fault model in protocol.md).
 */
import { Worker } from "node:worker_threads";
import type { Message } from "../consensus/message.ts";
import type { Boot, BootKey } from "../consensus/state/ids.ts";
import type { Count, Log } from "../runtime/ports.ts";
import { encodeFrame } from "./codec.ts";
import { parseTarget, type Target } from "./dialler.ts";
import { type BootIdentity, tlsOptions } from "./identity.ts";
import type { Limits } from "./limits.ts";
import { createRepeatBudget } from "./repeatBudget.ts";

/** The ALPN protocol of connections for heartbeats only. Members that do not know it refuse it. */
export const heartbeatProtocol = "dstack-cluster-heartbeat";

export type Repeater = {
  /** Records the last message to this boot, from which its heartbeat is built. */
  record(to: Boot, peerEndpoint: string, message: Message): void;
  /** Call it on each turn of the main thread. @param leads whether heartbeats are repeated if the next turn is late */
  markAlive(leads: boolean): void;
  close(): Promise<void>;
};

type Heartbeat = { readonly key: BootKey; readonly target: Target; readonly frame: Uint8Array };
/** The message that the main thread sends to the repeater thread on each turn. */
type Turn = { readonly heartbeats: readonly Heartbeat[]; readonly allowedMs: number };
type LastAppend = {
  readonly peerEndpoint: string;
  readonly message: Extract<Message, { readonly kind: "append" }>;
  readonly atMs: number;
};

export function createRepeater({
  identity,
  limits,
  log,
  count,
}: {
  readonly identity: BootIdentity;
  readonly limits: Limits;
  readonly log: Log;
  readonly count: Count;
}): Repeater {
  const lastAppends = new Map<BootKey, LastAppend>();
  let thread: Worker | null = null;
  const budget = createRepeatBudget(limits);
  /** When the main thread last had a turn; null if it did not lead then. */
  let lastLeaderTurnMs: number | null = null;

  /** The thread starts only when this node first leads, because it takes about 10 MB. */
  function start(): Worker {
    const { lateMs, repeatMs } = limits;
    const options = { ...tlsOptions(identity), ALPNProtocols: [heartbeatProtocol] };
    const workerData = { options, lateMs, repeatMs };
    // The code is passed as text. To load it from a file, the thread would need another 12 MB for the TypeScript
    // loader.
    const worker = new Worker(`(${repeat})()`, { eval: true, workerData });
    worker.on("message", ({ ms, heartbeats }: Repeated) => {
      count("repeated_heartbeats_total", {}, heartbeats);
      log.warn({ ms, heartbeats }, "this leader was busy: its heartbeats were repeated meanwhile");
    });
    worker.on("error", (error) => {
      thread = null;
      log.warn({ error: String(error) }, "heartbeats are not repeated for now");
    });
    worker.unref();
    return worker;
  }

  function heartbeats(): readonly Heartbeat[] {
    // Forget boots that were sent nothing for longer than `repeatMsMax`.
    const sinceMs = performance.now() - limits.repeatMsMax;
    for (const [key, { atMs }] of lastAppends) if (atMs < sinceMs) lastAppends.delete(key);
    return [...lastAppends].flatMap(([key, { peerEndpoint, message }]) => {
      const target = parseTarget(peerEndpoint);
      const heartbeat = { ...message, entries: [] };
      // Copy the frame: with a view, the whole underlying buffer pool would be sent to the other thread each time.
      const frame = new Uint8Array(encodeFrame({ kind: "message", message: heartbeat }));
      return target === null ? [] : [{ key, target, frame }];
    });
  }

  return {
    record(to, peerEndpoint, message) {
      if (message.kind !== "append") return;
      lastAppends.set(to.bootKey, { peerEndpoint, message, atMs: performance.now() });
    },
    markAlive(leads) {
      if (!leads && lastLeaderTurnMs === null) return;
      const nowMs = performance.now();
      const allowedMs = budget.onTurn(nowMs, nowMs - (lastLeaderTurnMs ?? nowMs));
      lastLeaderTurnMs = leads ? nowMs : null;
      if (!leads) lastAppends.clear();
      const next = heartbeats();
      if (next.length > 0) thread ??= start();
      thread?.postMessage({ heartbeats: next, allowedMs } satisfies Turn);
    },
    async close() {
      await thread?.terminate();
      thread = null;
    },
  };
}

type Repeated = { readonly ms: number; readonly heartbeats: number };

/** Runs in the other thread, so it cannot use anything else in this file. */
function repeat(): void {
  type Link = {
    readonly socket: import("node:tls").TLSSocket;
    isOpen: boolean;
  };
  const { connect } = process.getBuiltinModule("node:tls");
  const { parentPort, workerData } = process.getBuiltinModule("node:worker_threads");
  const { options, lateMs, repeatMs } = workerData;
  const redialMs = 5_000;
  const unsentBytesMax = 65_536;
  const links = new Map<string, Link>();
  const notBeforeMs = new Map<string, number>();
  let heartbeats: readonly Heartbeat[] = [];
  let lastTurnMs = 0;
  let allowedMs = 0;
  let sentCount = 0;

  function open({ key, target }: Heartbeat): void {
    if (links.has(key) || performance.now() < (notBeforeMs.get(key) ?? 0)) return;
    notBeforeMs.set(key, performance.now() + redialMs);
    const socket = connect({ ...options, ...target });
    const link: Link = { socket, isOpen: false };
    links.set(key, link);
    socket.setNoDelay(true);
    socket.setKeepAlive(true);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => links.delete(key));
    socket.on("secureConnect", () => {
      const { x = "" } = socket.getPeerX509Certificate()?.publicKey.export({ format: "jwk" }) ?? {};
      const hasExpectedKey = Buffer.from(x, "base64url").toString("hex") === key;
      link.isOpen = hasExpectedKey && socket.alpnProtocol === options.ALPNProtocols[0];
      if (!link.isOpen) socket.destroy();
    });
    socket.resume();
  }

  const lateTimer = setTimeout(resendHeartbeats, lateMs);
  function resendHeartbeats(): void {
    if (heartbeats.length === 0 || performance.now() - lastTurnMs > allowedMs) return;
    for (const { key, frame } of heartbeats) {
      const link = links.get(key);
      if (link?.isOpen !== true || link.socket.writableLength > unsentBytesMax) continue;
      link.socket.write(frame);
      sentCount += 1;
    }
    repeatTimer = setTimeout(resendHeartbeats, repeatMs);
  }
  let repeatTimer: NodeJS.Timeout | undefined;

  parentPort?.on("message", (turn: Turn) => {
    clearTimeout(repeatTimer);
    if (sentCount > 0) {
      parentPort.postMessage({
        ms: Math.round(performance.now() - lastTurnMs),
        heartbeats: sentCount,
      });
    }
    sentCount = 0;
    lastTurnMs = performance.now();
    ({ heartbeats, allowedMs } = turn);
    const keys = new Set(heartbeats.map(({ key }) => String(key)));
    for (const [key, { socket }] of links) if (!keys.has(key)) socket.destroy();
    for (const heartbeat of heartbeats) open(heartbeat);
    lateTimer.refresh();
  });
}
