/**
 * The limits at which a member refuses clients because of its load, and what the operator can do about each. Every such
 * refusal is published here. The node logs it, and reports it to `doctor`.
 *
 * Most budgets belong to the process and have no log of their own, so refusals travel on a diagnostics channel.
 */
import { channel } from "node:diagnostics_channel";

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
  anchorBudget: {
    cause: "an app or a service has used its anchors for the day",
    remedy: "raise APP_ANCHORS_PER_DAY",
  },
  relayedCalls: { cause: "too many calls are being relayed", remedy: "add members" },
  uploads: { cause: "too many uploads are in progress", remedy: moreMemory },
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

export const refusals = channel("dstack-cluster.refusals");

export function recordRefusal(limit: LoadLimit): void {
  refusals.publish(limit);
}

/** The text for the caller. */
export function describeLimit(limit: LoadLimit): string {
  const { cause, remedy } = loadLimits[limit];
  return `${cause}: retry later, or ask the operator to ${remedy}`;
}
