/** A role's permissions in words. */
import { formatBytes, fromBase64, prefixEnd, toBase64 } from "./etcd.js";

/** @import { Permission } from "../../browser/responses.ts" */

const verbs = { READ: "read", WRITE: "write", READWRITE: "read and write" };
/** As the end of a range, a zero byte means that there is no end. */
const zeroByte = btoa("\0");

/**
 * @param {string} role
 * @param {readonly Permission[] | null} permissions null if the store lacks the role
 * @returns {string[]}
 */
export function describePermissions(role, permissions) {
  if (role === "root") return ["everything, except private state"];
  const lines = (permissions ?? []).map(
    (permission) => `${verbs[permission.permType ?? "READ"]} ${describeRange(permission)}`,
  );
  if (role === "private")
    return ["its app's private state, if the contract grants the role", ...lines];
  if (permissions === null) return ["none, because the store has no such role"];
  return lines.length === 0 ? ["none"] : lines;
}

/** @param {Permission} permission */
function describeRange({ key = "", range_end: end }) {
  const first = formatBytes(fromBase64(key));
  if (end === undefined) return `the key ${first}`;
  if (end === zeroByte) return ["", zeroByte].includes(key) ? "all keys" : `keys from ${first} on`;
  if (end === toBase64(prefixEnd(fromBase64(key)))) return `${first}*`;
  return `keys from ${first} to before ${formatBytes(fromBase64(end))}`;
}
