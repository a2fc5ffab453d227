/**
 * A private service's call is committed before it runs.
 *
 * A host can tell whether a command has written anything, from its member's disk and traffic. If calls ran at once, it could
 * cut the leader off, let it check a guess, and then end it, so that the failed attempt is never committed. So the first log
 * entry only admits the call, and stores it in the service's queue. A second entry runs it, at whichever member leads then.
 *
 * Invariant: once any leader may have run a queued call, it takes effect exactly once, in the order of its queue. The operator
 * can delay that, but can no longer get it refused.
 */
import { type Bytes, type Interval, prefixInterval, toBytes } from "../../store/bytes.ts";
import { type Keyspace, visitKeys } from "../../store/keyspace.ts";
import { privateRecordPrefix } from "../../store/privateKeys.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";
import type { Version } from "../../store/version.ts";
import type { Request } from "../request.ts";

/** The leader sends this request itself. Its command is the key of a committed call. */
export const runQueuedService = "run-queued-call";

/** It is followed by the service's name, the admitting entry's sequence number, and a tag, with slashes between them. */
const queuePrefix = `${privateRecordPrefix}call/`;
const sequenceDigits = 16;
const servicePrefix = "service/";

/** What was decided about a call before it was queued. */
export type Admission = {
  /** The leader of another term may run another release of the service. */
  readonly term: number;
  /** The handler's `caller`. */
  readonly user: string | null;
  readonly isAnonymous: boolean;
  /** At a later leader, the call waits while the service is larger than this; null for no limit. */
  readonly bytesMax: number | null;
};

export type QueuedCall = {
  /** Members find the call's outcome in the log by this id (forwardedWrites.ts). */
  readonly id: Bytes;
  readonly request: Pick<Request, "caller" | "visitor" | "service" | "command">;
  /** The hashes of the idempotency key and the command; null without such a key. */
  readonly identity: {
    readonly storedKey: string;
    readonly fingerprint: string;
    readonly service?: string | undefined;
  } | null;
  readonly admission: Admission;
};
export type StoredCall = QueuedCall & { readonly key: Bytes };

/** @returns null for a request that is not a service's */
export function findRequestedService({ service }: Pick<Request, "service">): string | null {
  return service.startsWith(servicePrefix) ? service.slice(servicePrefix.length) : null;
}

export function toQueueKeys(service: string): Interval {
  return prefixInterval(toBytes(`${queuePrefix}${service}/`));
}

/** @param tag identifies the idempotency key and the command; empty without such a key */
export function toCallKey(service: string, sequence: number, tag: string): Bytes {
  const number = String(sequence).padStart(sequenceDigits, "0");
  return toBytes(`${queuePrefix}${service}/${number}/${tag}`);
}

/** The keys of a service's queued calls, oldest first. */
export function listCallKeys(
  system: Keyspace,
  service: string,
  revision = Number.POSITIVE_INFINITY,
): readonly Bytes[] {
  const keys: Bytes[] = [];
  visitKeys(system, toQueueKeys(service), revision, ({ key }) => keys.push(key) > 0);
  return keys;
}

/** Layout: one line of JSON, and then the command. */
export function encodeCall({ id, request, identity, admission }: QueuedCall): Bytes {
  const { caller, visitor, service, command } = request;
  const head = { id, request: { caller, visitor, service }, identity, admission };
  return toBytes(`${toUtf8(JSON.stringify(head))}\n${command}`);
}

/** @returns null unless the call with this key is the oldest in its queue */
export function findNextCall(system: Keyspace, key: string): StoredCall | null {
  const [service = ""] = key.slice(queuePrefix.length).split("/", 1);
  const found: Version[] = [];
  visitKeys(system, toQueueKeys(service), Number.POSITIVE_INFINITY, (row) => found.push(row) < 1);
  const [oldest] = found;
  if (oldest?.key !== key || oldest.value === null) return null;
  const headEnd = oldest.value.indexOf("\n");
  const head = JSON.parse(fromUtf8(oldest.value.slice(0, headEnd)) ?? "") as QueuedCall;
  const request = { ...head.request, command: oldest.value.slice(headEnd + 1) };
  return { ...head, key: oldest.key, request };
}
