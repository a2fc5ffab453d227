/**
 * The names of private keys (docs/build/private-state.md). They share the clients' keyspace, so they have revisions, leases and
 * watches like any other key. Whether a key is private follows from its name alone, so no setting can make it public.
 */
import { type Bytes, hasPrefix, noBytes, prefixInterval, toBytes } from "./bytes.ts";

/** No service can have the name `.private`. */
export const privatePrefix = toBytes("dstack-cluster/.private/");
export const privateKeys = prefixInterval(privatePrefix);
/** The prefix of internal keys that describe private state. */
export const privateRecordPrefix = toBytes("private/");

/**
 * This internal key exists once every member protects private keys. It is written only while there are none, so that
 * nobody can have planted one through an earlier release. It is never deleted.
 */
export const privateStateKey = toBytes("privateState");

export function isPrivateKey(key: Bytes): boolean {
  return hasPrefix(key, privatePrefix);
}

/** @returns an empty text if the key is not private */
export function parseKeyOwner(key: Bytes): string {
  return isPrivateKey(key) ? key.slice(privatePrefix.length).split("/", 2).join("/") : "";
}

/** Internal keys that end in a client's key, with the position at which that key begins. */
const embeddingPrefixes = [
  // It is followed by the lease's id.
  ["lease/key/", "lease/key/".length + 8],
  ["service/charge/data/", "service/charge/data/".length],
] as const;

/** The client's key in which an internal key ends; null if there is none. */
export function findEmbeddedKey(key: Bytes): Bytes | null {
  const [, position] = embeddingPrefixes.find(([prefix]) => key.startsWith(prefix)) ?? [];
  return position === undefined ? null : toBytes(key.slice(position));
}

/** Whether a key's name must stay secret, because it is a private key, or an internal key that describes one. */
export function isPrivateRecord(space: "data" | "system", key: Bytes): boolean {
  if (space === "data") return isPrivateKey(key);
  return key.startsWith(privateRecordPrefix) || isPrivateKey(findEmbeddedKey(key) ?? noBytes);
}
