/**
 * Counts and logs rejected connections and repeated failures.
 *
 * Everything is counted, but the log is rate-limited: otherwise anybody who reaches the port could fill the disk. The
 * first failure of a kind is logged, and repetitions are logged at growing intervals. At most `kindsMax` kinds are
 * tracked at a time.
 *
 * Nodes start at different moments, and learn of a registration at different moments. So in every healthy start, some
 * connections are refused. For `startGraceMs` they are logged as waiting, and only after that as failures.
 */
import type { Count, Log } from "../runtime/ports.ts";
import type { Rejection } from "./rejection.ts";

export type Rejections = {
  /** @param address the other side's address, without its port, because an attacker can use many ports */
  reject(address: string, rejection: Rejection): void;
  /**
   * Logs the failure of an operation that is retried repeatedly, such as a dial.
   * @param member the other side's wallet, if known
   */
  logFailure(operation: string, address: string, reason: string, member?: string): void;
  /** Logs that a peer, which may still be starting or registering, has not accepted a first channel yet. */
  logWaiting(address: string, reason: string, member: string): void;
  /**
   * The protocol version that a peer of another release announced recently; null if none did. The claim is not
   * authenticated.
   */
  otherVersion(): string | null;
};

type LogThrottle = { quietUntilMs: number; quietMs: number; suppressed: number };

export const startGraceMs = 60_000;
const kindsMax = 256;
/** How long another protocol version is reported. Members redial at least this often. */
const versionShownMs = 60_000;
const quietMsMin = 1_000;
const quietMsMax = 300_000;

export function createRejections(log: Log, count: Count, nowMs: () => number): Rejections {
  const kinds = new Map<string, LogThrottle>();
  let otherVersion: { readonly detail: string; readonly atMs: number } | null = null;
  /** The latest run of calls from nodes that are not on the roster. A pause of `startGraceMs` ends a run. */
  let unlisted: { readonly firstMs: number; readonly lastMs: number } | null = null;

  /** @returns whether such calls began so recently that the caller may still be registering */
  function recordUnlistedCall(): boolean {
    const lastMs = nowMs();
    const firstMs =
      unlisted !== null && lastMs - unlisted.lastMs < startGraceMs ? unlisted.firstMs : lastMs;
    unlisted = { firstMs, lastMs };
    return lastMs - firstMs < startGraceMs;
  }

  /** Returns how many lines were suppressed since the last logged line, or `null` if this line is suppressed too. */
  function mayLog(name: string): number | null {
    const now = nowMs();
    const kind = kinds.get(name);
    if (kind === undefined) {
      if (kinds.size >= kindsMax) dropExpiredThrottles(now);
      if (kinds.size >= kindsMax) return null;
      kinds.set(name, { quietUntilMs: now + quietMsMin, quietMs: quietMsMin, suppressed: 0 });
      return 0;
    }
    if (now < kind.quietUntilMs) {
      kind.suppressed += 1;
      return null;
    }
    const { suppressed } = kind;
    const wasQuietForLong = now > kind.quietUntilMs + quietMsMax;
    kind.quietMs = wasQuietForLong ? quietMsMin : Math.min(kind.quietMs * 2, quietMsMax);
    kind.quietUntilMs = now + kind.quietMs;
    kind.suppressed = 0;
    return suppressed;
  }

  function dropExpiredThrottles(now: number): void {
    for (const [name, { quietUntilMs }] of kinds) if (now >= quietUntilMs) kinds.delete(name);
  }

  return {
    reject: (address, { reason, detail, fault }) => {
      count("peer_rejected_total", { reason });
      if (reason === "protocol-version") otherVersion = { detail, atMs: nowMs() };
      const mayBeRegistering = reason === "not-a-member" && recordUnlistedCall();
      const kind = mayBeRegistering ? "registering" : `${reason} ${describeFailedCheck(fault)}`;
      const suppressed = mayLog(`${kind} ${address}`);
      if (suppressed === null) return;
      const faultFields = fault == null ? {} : { fault };
      const fields = { address, reason, detail, ...faultFields, suppressed };
      if (mayBeRegistering) log.info(fields, "waiting for a peer to register");
      else log.warn(fields, "peer rejected");
    },
    logWaiting: (address, reason, member) => {
      const suppressed = mayLog(`waiting ${address}`);
      if (suppressed === null) return;
      log.info({ member, address, reason, suppressed }, "waiting for a first channel to a peer");
    },
    logFailure: (operation, address, reason, member) => {
      const suppressed = mayLog(`${operation} ${address}`);
      if (suppressed === null) return;
      log.info({ member, address, reason, suppressed }, `${operation} failed`);
    },
    otherVersion() {
      const isRecent = otherVersion !== null && nowMs() - otherVersion.atMs < versionShownMs;
      return isRecent ? (otherVersion?.detail ?? null) : null;
    },
  };
}

/**
 * Names the failed check of a proof. It is part of the rate-limiting key, so that one attack does not hide another
 * attack that comes through the same gateway.
 */
export function describeFailedCheck(fault: unknown): string {
  const { code = "", check = "" } = (fault ?? {}) as { code?: unknown; check?: unknown };
  return `${code} ${check}`;
}
