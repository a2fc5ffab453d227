/**
 * The rights of a watch stream's caller, cached with the auth records that they were derived from. So a few lookups
 * show whether the rights are still current, however many watches the stream has and whatever else is written.
 */

import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { toInterval } from "../../stateMachine/etcd/range.ts";
import {
  isOutdatedName,
  type Lookup,
  type Rights,
  resolveRights,
} from "../../stateMachine/etcd/rights.ts";
import type { WatchCreateRequest } from "../../stateMachine/etcd/schema.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { Call } from "./context.ts";
import { isCredentialValid } from "./tokens.ts";

export type WatchRights = {
  readonly rights: Rights;
  readonly records: ReadonlyMap<Bytes, Bytes | null>;
};

/** @throws EtcdError tokenEnded */
export function readRights({ caller, token }: Call, lookup: Lookup): WatchRights {
  const records = new Map<Bytes, Bytes | null>();
  const recordingLookup: Lookup = (key) => {
    const value = lookup(key);
    records.set(key, value);
    return value;
  };
  if (!isCredentialValid(recordingLookup, token)) throw new EtcdError("tokenEnded");
  // The workload may get another name. Its client reopens a stream that has ended, but not a watch that was cancelled.
  if (isOutdatedName(recordingLookup, caller ?? "")) throw new EtcdError("tokenEnded");
  return { rights: resolveRights(recordingLookup, caller), records };
}

export function areCurrent({ records }: WatchRights, lookup: Lookup): boolean {
  for (const [key, value] of records) if (lookup(key) !== value) return false;
  return true;
}

/** Reads each record once for all streams that are checked together. Use the result only within one read of the store. */
export function shareLookup(lookup: Lookup): Lookup {
  const records = new Map<Bytes, Bytes | null>();
  return (key) => records.getOrInsertComputed(key, lookup);
}

/**
 * @returns null if the watch is allowed
 * @throws EtcdError rolesExpired, which ends the stream, so that the client resumes its watches at another member
 */
export function findDenialReason(
  { rights }: WatchRights,
  { key, range_end }: WatchCreateRequest,
): string | null {
  try {
    rights.requireRead(toInterval(key, range_end));
    return null;
  } catch (error) {
    if (error instanceof EtcdError && error.kind !== "rolesExpired") return error.message;
    throw error;
  }
}
