/** Tells calls that may be sent again from those that may not. */

/** A `command` can be repeated because of its key. A `write` has no key, so it must not arrive twice. */
export type CallKind = "read" | "command" | "write";

const storePrefixes = ["/v3/", "/v3beta/", "/v3alpha/"];

/** The routes of etcd's API that change nothing, without their prefix. */
export const storeReads: readonly string[] = [
  "kv/range",
  "lease/timetolive",
  "lease/leases",
  "kv/lease/timetolive",
  "kv/lease/leases",
  "election/leader",
  "cluster/member/list",
  "maintenance/status",
  "maintenance/hash",
  "maintenance/hashkv",
  "auth/status",
  "auth/authenticate",
  "auth/user/get",
  "auth/user/list",
  "auth/role/get",
  "auth/role/list",
];

/** Only services' commands use idempotency keys. The store's routes and the node's own ignore them. */
export function findCallKind(method: string, path: string, body: unknown): CallKind {
  if (method === "GET") return "read";
  const prefix = storePrefixes.find((each) => path.startsWith(each));
  if (prefix === undefined) return path.startsWith("/@cluster/") ? "write" : "command";
  const route = path.slice(prefix.length);
  const isRead = route === "kv/txn" ? hasOnlyRanges(body) : storeReads.includes(route);
  return isRead ? "read" : "write";
}

/** A field that is not known here may be another spelling of a write. */
function hasOnlyRanges(transaction: unknown): boolean {
  const { compare: _, success = [], failure = [], ...unknownFields } = Object(transaction);
  const operations = [success, failure].flat();
  return (
    Object.keys(unknownFields).length === 0 &&
    operations.length > 0 &&
    operations.every((operation) => Object.keys(Object(operation)).join() === "request_range")
  );
}
