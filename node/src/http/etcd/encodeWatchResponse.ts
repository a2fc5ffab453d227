/**
 * Encodes the responses of watches. All watchers of a key usually get the same response, one after the other, so the last
 * encoding is used again if every field is equal.
 */
import {
  type Event,
  type Header,
  type KeyValue,
  type WatchResponse,
  watchResponse,
} from "../../stateMachine/etcd/schema.ts";
import { encodeView } from "../../stateMachine/etcd/wire.ts";
import { reusedWriter } from "../../store/codec.ts";

const ownWriter = reusedWriter();
let last: { readonly response: WatchResponse; readonly bytes: Uint8Array } | null = null;

/** @returns a view, valid until the next call */
export function encodeWatchResponse(response: WatchResponse): Uint8Array {
  if (last !== null && isSameResponse(last.response, response)) return last.bytes;
  // The response must not keep its versions in memory after they are compacted or erased.
  if (last === null) process.nextTick(forgetLast);
  forgetLast();
  const bytes = encodeView(watchResponse, response, ownWriter());
  last = { response, bytes };
  return bytes;
}

function forgetLast(): void {
  last = null;
}

function isSameResponse(a: WatchResponse, b: WatchResponse): boolean {
  return (
    a.watch_id === b.watch_id &&
    a.created === b.created &&
    a.canceled === b.canceled &&
    a.compact_revision === b.compact_revision &&
    a.cancel_reason === b.cancel_reason &&
    a.fragment === b.fragment &&
    isSameHeader(a.header, b.header) &&
    a.events.length === b.events.length &&
    a.events.every((event, index) => isSameEvent(event, b.events[index]))
  );
}

function isSameHeader(a: Header | null, b: Header | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.revision === b.revision &&
    a.raft_term === b.raft_term &&
    a.member_id === b.member_id &&
    a.cluster_id === b.cluster_id
  );
}

function isSameEvent(a: Event, b: Event | undefined): boolean {
  return a.type === b?.type && isSameKeyValue(a.kv, b.kv) && isSameKeyValue(a.prev_kv, b.prev_kv);
}

function isSameKeyValue(a: KeyValue | null, b: KeyValue | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.mod_revision === b.mod_revision &&
    a.create_revision === b.create_revision &&
    a.version === b.version &&
    a.lease === b.lease &&
    a.key === b.key &&
    a.value === b.value
  );
}
