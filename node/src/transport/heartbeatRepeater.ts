/**
 * Repeats a leader's heartbeats while its main thread is busy.
 *
 * A node does all its work on one thread, and some work takes long, such as a large deletion or a garbage collection.
 * The other members would consider the leader dead and vote it out. So a second thread keeps the leader's last
 * heartbeats. When the main thread is late, the second thread resends them over its own connections, until the main
 * thread is back or `repeatMsMax` has passed. A leader that hangs forever has to be replaced, and so does a leader that
 * stalls too often (repeatBudget.ts).
 *
 * The main thread notes each of its turns in shared memory, which does not wake the second thread.
 *
 * Safety assumes that a message may be duplicated and delayed (the fault model in protocol.md).
 */
import { Worker } from "node:worker_threads";
import type { Append, Message } from "../consensus/message.ts";
import type { Boot, BootKey } from "../consensus/state/ids.ts";
import type { Count, Log } from "../runtime/ports.ts";
import { encodeFrame } from "./codec.ts";
import { parseTarget, type Target } from "./dialler.ts";
import { type BootIdentity, tlsOptions } from "./identity.ts";
import type { Limits } from "./limits.ts";
import { createRepeatBudget } from "./repeatBudget.ts";

/** The ALPN protocol of connections for heartbeats only. */
export const heartbeatProtocol = "dstack-cluster-heartbeat";

export type Repeater = {
  /** Records the last message to this boot, from which its heartbeat is built. */
  record(to: Boot, peerEndpoint: string, message: Message): void;
  /** Call it on each turn of the main thread. @param leads whether heartbeats are repeated if the next turn is late */
  markAlive(leads: boolean): void;
  close(): Promise<void>;
};

type Heartbeat = { readonly key: BootKey; readonly target: Target; readonly frame: Uint8Array };
/** The main thread's last turn, and the time until which heartbeats may be repeated, as values of `process.hrtime`. */
type SharedTimes = { readonly turnNs: BigInt64Array; readonly allowedUntilNs: BigInt64Array };
type LastAppend = {
  readonly peerEndpoint: string;
  readonly message: Append;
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
  const times: SharedTimes = {
    turnNs: new BigInt64Array(new SharedArrayBuffer(8)),
    allowedUntilNs: new BigInt64Array(new SharedArrayBuffer(8)),
  };
  /** Whether the second thread's heartbeats differ from `lastAppends`. */
  let isOutdated = false;
  const budget = createRepeatBudget(limits);
  /** When the main thread last had a turn; null if it did not lead then. */
  let lastLeaderTurnMs: number | null = null;

  /** The thread starts only when this node first leads, because it takes about 10 MB. */
  function start(): Worker {
    const { lateMs, repeatMs } = limits;
    const options = { ...tlsOptions(identity), ALPNProtocols: [heartbeatProtocol] };
    const workerData = { options, lateMs, repeatMs, times };
    // The code is passed as text. To load it from a file, the thread would need another 12 MB for the TypeScript
    // loader.
    const worker = new Worker(`(${repeat})()`, { eval: true, workerData });
    worker.on("message", ({ ms, heartbeats }: Repeated) => {
      count("repeated_heartbeats_total", {}, heartbeats);
      log.warn({ ms, heartbeats }, "this leader was busy: its heartbeats were repeated meanwhile");
    });
    worker.on("error", (error) => {
      thread = null;
      isOutdated = true;
      log.warn({ error: String(error) }, "heartbeats are not repeated for now");
    });
    worker.unref();
    return worker;
  }

  function heartbeats(): readonly Heartbeat[] {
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
      const last = lastAppends.get(to.bootKey);
      isOutdated ||= last?.peerEndpoint !== peerEndpoint || !isSameHeartbeat(last.message, message);
      lastAppends.set(to.bootKey, { peerEndpoint, message, atMs: performance.now() });
    },
    markAlive(leads) {
      if (!leads && lastLeaderTurnMs === null) return;
      const nowMs = performance.now();
      const allowedMs = budget.onTurn(nowMs, nowMs - (lastLeaderTurnMs ?? nowMs));
      lastLeaderTurnMs = leads ? nowMs : null;
      const nowNs = process.hrtime.bigint();
      Atomics.store(times.turnNs, 0, nowNs);
      Atomics.store(times.allowedUntilNs, 0, nowNs + BigInt(Math.round(allowedMs * 1e6)));
      for (const [key, { atMs }] of lastAppends) {
        if (leads && nowMs - atMs <= limits.repeatMsMax) continue;
        lastAppends.delete(key);
        isOutdated = true;
      }
      if (!isOutdated) return;
      isOutdated = false;
      const next = heartbeats();
      if (next.length > 0) thread ??= start();
      thread?.postMessage(next);
    },
    async close() {
      await thread?.terminate();
      thread = null;
    },
  };
}

/** A follower's ack of an earlier `round` confirms no new read, which a busy leader could not serve anyway. */
function isSameHeartbeat(a: Append, b: Append): boolean {
  return (
    a.term === b.term &&
    a.mandate === b.mandate &&
    a.rosterHash === b.rosterHash &&
    a.beginning === b.beginning &&
    a.previous.hash === b.previous.hash &&
    a.commitIndex === b.commitIndex &&
    a.active === b.active
  );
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
  const times: SharedTimes = workerData.times;
  const redialMs = 5_000;
  const unsentBytesMax = 65_536;
  const links = new Map<string, Link>();
  const notBeforeMs = new Map<string, number>();
  let heartbeats: readonly Heartbeat[] = [];
  let lastTurnNs = 0n;
  let timer: NodeJS.Timeout | undefined;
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

  function resendHeartbeats(): void {
    for (const { key, frame } of heartbeats) {
      const link = links.get(key);
      if (link?.isOpen !== true || link.socket.writableLength > unsentBytesMax) continue;
      link.socket.write(frame);
      sentCount += 1;
    }
  }

  /** Runs when the main thread would be late, unless it has had another turn. */
  function check(): void {
    const turnNs = Atomics.load(times.turnNs, 0);
    if (turnNs !== lastTurnNs && sentCount > 0) {
      const ms = Math.round(Number(turnNs - lastTurnNs) / 1e6);
      parentPort?.postMessage({ ms, heartbeats: sentCount } satisfies Repeated);
      sentCount = 0;
    }
    lastTurnNs = turnNs;
    if (heartbeats.length === 0) return;
    const nowNs = process.hrtime.bigint();
    const lateInMs = Math.ceil(lateMs - Number(nowNs - turnNs) / 1e6);
    for (const heartbeat of heartbeats) open(heartbeat);
    if (lateInMs <= 0 && nowNs <= Atomics.load(times.allowedUntilNs, 0)) resendHeartbeats();
    timer = setTimeout(check, lateInMs > 0 ? lateInMs : repeatMs);
  }

  parentPort?.on("message", (next: readonly Heartbeat[]) => {
    heartbeats = next;
    const keys = new Set(heartbeats.map(({ key }) => String(key)));
    for (const [key, { socket }] of links) if (!keys.has(key)) socket.destroy();
    clearTimeout(timer);
    check();
  });
}
