/**
 * The rules for routes that are declared `signedIn`.
 *
 * A service ends a visitor's sign-ins by storing the index of that command. Each session names the cluster's index at
 * its sign-in, so no clock decides which of the two came first. The record is among the service's own keys, so it is as
 * private as the service, and is backed up, counted and dropped with it.
 */

import { toPrivatePrefix, toServiceKeys } from "../stateMachine/owners/rowKinds.ts";
import type { Visitor } from "../stateMachine/request.ts";
import { type Bytes, toBytes } from "../store/bytes.ts";
import { versionAt } from "../store/keyspace.ts";
import type { Moment, Store } from "../store/store.ts";
import { toUtf8 } from "../store/utf8.ts";
import type { AnyService, Call } from "./anyService.ts";
import { hasPrivateFields } from "./privateTables.ts";
import { TemporaryRefusal } from "./refusal.ts";

/**
 * @param read returns the value of a client's key
 * @returns the `caller` of a `signedIn` route; null for any other route
 * @throws TemporaryRefusal session.invalid
 */
export function requireSignIn(
  { name }: Pick<AnyService, "name">,
  { route, options }: Pick<Call, "route" | "options">,
  visitor: Visitor | undefined,
  { nowMs, read }: { readonly nowMs: number; read(key: Bytes): Bytes | null | undefined },
): string | null {
  if (options.signedIn !== true) return null;
  if (visitor === undefined) throw refuseSession(describeMissingSession(route));
  if (nowMs >= visitor.endsMs) throw refuseSession("the session has expired: sign in again");
  // An earlier version of the service may have had no private tables.
  const endedAt = (isPrivate: boolean) =>
    Number(read(toRecordKey(name, visitor.address, isPrivate)) ?? 0);
  if (visitor.index < Math.max(endedAt(true), endedAt(false)))
    throw refuseSession(`${name} has ended this session: sign in again`);
  return visitor.address;
}

/** The `read` of `requireSignIn`, for a member's own store. */
export function readAt({ data }: Store, at: Moment) {
  return (key: Bytes) => versionAt(data, key, at.data)?.value;
}

export function describeMissingSession(route: string): string {
  return `${route} is for users who have signed in on a page: sign in first`;
}

function refuseSession(detail: string): TemporaryRefusal {
  return new TemporaryRefusal(401, "session.invalid", { detail });
}

/** The key that holds the index at which the service last ended this visitor's sign-ins. */
export function toEndedSignInsKey(service: AnyService, address: string): Bytes {
  return toRecordKey(service.name, address, hasPrivateFields(service));
}

/** No table's name begins with a dot. */
function toRecordKey(service: string, address: string, isPrivate: boolean): Bytes {
  const prefix = isPrivate ? toPrivatePrefix(`services/${service}`) : toServiceKeys(service).from;
  return toBytes(`${prefix}.signInsEnded/${toUtf8(address.toLowerCase())}`);
}
