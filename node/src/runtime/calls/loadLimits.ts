/**
 * The limits at which a member refuses clients because of its load, and what the operator can do about each. Every such
 * refusal is published here. The node logs it, and reports it to `doctor`.
 *
 * Most budgets belong to the process and have no log of their own, so refusals travel on a diagnostics channel.
 */
import { channel } from "node:diagnostics_channel";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { Log } from "../ports.ts";

const moreSpeed = "give the members more processor time, or faster disks";
const moreMemory = "add members, or raise NODE_MEMORY_LIMIT if it is below 2 GiB";

export const loadLimits = {
  calls: { cause: "too many calls are in progress", remedy: moreSpeed },
  slowCalls: {
    cause: "too many slow requests, such as sign-ins, proofs or quotes, are already queued",
    remedy: "set RATE_LIMIT, or add members",
  },
  sealedCalls: { cause: "too many sealed calls wait to be decrypted", remedy: "add members" },
  anchoredCalls: {
    cause: "too many calls wait for an anchor",
    remedy: "let clients send fewer at a time",
  },
  backups: { cause: "too many backups are in progress", remedy: "run them one at a time" },
  idempotencyKeys: {
    cause: "commands with new idempotency keys arrive too fast",
    remedy: "raise NODE_MEMORY_LIMIT",
  },
  buffers: { cause: "requests and unread responses fill their memory", remedy: moreMemory },
  largeReads: {
    cause: "too many large reads wait for memory",
    remedy: "let clients read fewer rows at a time, or add members",
  },
  watches: { cause: "too many watches are open", remedy: moreMemory },
  webSockets: {
    cause: "too many WebSockets are open",
    remedy: "let clients use server-sent events, or add members",
  },
  connections: { cause: "too many connections or gRPC calls are open", remedy: "add members" },
  rate: { cause: "a caller sends too many requests", remedy: "raise RATE_LIMIT" },
} as const;

export type LoadLimit = keyof typeof loadLimits;
export type RecentRefusals = {
  readonly cause: string;
  readonly remedy: string;
  readonly agoMs: number;
};

const refusals = channel("dstack-cluster.refusals");
const reportedMs = 600_000;

export function recordRefusal(limit: LoadLimit): void {
  refusals.publish(limit);
}

/** The text for the caller. */
export function describeLimit(limit: LoadLimit): string {
  const { cause, remedy } = loadLimits[limit];
  return `${cause}: retry later, or ask the operator to ${remedy}`;
}

/** Logs refusals until `signal` aborts. @returns a function that lists the limits which have refused lately */
export function monitorRefusals(
  log: Pick<Log, "warn">,
  signal: AbortSignal,
  nowMs = () => performance.now(),
): () => readonly RecentRefusals[] {
  const lastMs = new Map<LoadLimit, number>();
  const failures = trackRepeatedFailures(nowMs);
  function onRefusal(message: unknown): void {
    const limit = message as LoadLimit;
    const { cause, remedy } = loadLimits[limit];
    lastMs.set(limit, nowMs());
    if (failures.chooseLevel(limit) === "warn")
      log.warn({ limit }, `a client was refused, because ${cause}; if that continues, ${remedy}`);
  }
  refusals.subscribe(onRefusal);
  signal.addEventListener("abort", () => refusals.unsubscribe(onRefusal));
  return () =>
    [...lastMs]
      .map(([limit, atMs]) => ({ ...loadLimits[limit], agoMs: Math.round(nowMs() - atMs) }))
      .filter(({ agoMs }) => agoMs < reportedMs);
}
