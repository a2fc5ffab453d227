/** Accesses the store through etcd's JSON API. Keys are bytes: base64 here, percent-encoded in URLs. */

import { ApiError } from "./api.js";
import { request } from "./request.js";
import { credentials, userName } from "./session.js";

/** @import { EtcdResponses } from "../../browser/responses.ts" */

/** The calls that change nothing, and so may be repeated. */
const readPaths = /\/(range|status|list|get|leases|timetolive)$/;

/**
 * @template {keyof EtcdResponses} Path
 * @param {Path} path
 * @param {object} body
 * @returns {Promise<EtcdResponses[Path]>}
 * @throws Error whose message is for the user
 */
export async function callEtcd(path, body) {
  const kind = readPaths.test(path) ? "read" : "write";
  const response = await request(`v3/${path}`, { method: "POST", body, kind, credentials });
  const result = await response.json();
  if (response.ok) return result;
  const message = friendlyMessages[result.message] ?? result.message;
  throw new ApiError(message, response.status, String(result.code));
}

export const arePermissionsOn = async () => (await callEtcd("auth/status", {})).enabled === true;

/**
 * Rejects if permissions are on and nobody is signed in, so that a view does not repeat requests that must fail.
 *
 * @param {string} subject what the view shows
 * @returns whether permissions are on
 */
export async function requireSignIn(subject) {
  const isEnabled = await arePermissionsOn();
  if (isEnabled && userName() === null)
    throw new Error(`Permissions are on: sign in to see ${subject}.`);
  return isEnabled;
}

/** @type {Record<string, string>} */
const friendlyMessages = {
  "etcdserver: user name is empty": "Permissions are on: sign in to see the store.",
  "etcdserver: permission denied": "Permission denied for this user.",
};

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

export const fromBase64 = (text = "") =>
  Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
/** @param {string} text */
export const encodeText = (text) => new TextEncoder().encode(text);

/**
 * @param {Uint8Array} bytes
 * @returns null if the bytes are not text
 */
export function decodeText(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}

/**
 * Shows bytes that are not text as hex, as in the log.
 *
 * @param {Uint8Array} bytes
 */
export const formatBytes = (bytes) =>
  decodeText(bytes) ?? `0x${[...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;

/** @param {Uint8Array} bytes */
export function toPercent(bytes) {
  /** @param {number} byte */
  const percentEncode = (byte) => `%${byte.toString(16).padStart(2, "0")}`;
  return [...bytes]
    .map((byte) => {
      const character = String.fromCharCode(byte);
      return /[\w.~-]/.test(character) ? character : percentEncode(byte);
    })
    .join("");
}

/** @param {string} text */
export function fromPercent(text) {
  const parts = text.match(/%[0-9a-f]{2}|[^%]/gi) ?? [];
  return Uint8Array.from(
    parts.flatMap((part) =>
      part.length === 3 ? [Number.parseInt(part.slice(1), 16)] : [...encodeText(part)],
    ),
  );
}

/** @param {string} key in base64 */
export function keyLink(key) {
  const bytes = fromBase64(key);
  return { text: formatBytes(bytes), href: `#store/${toPercent(bytes)}` };
}

/**
 * etcd's JSON has a lease's id in decimal, but `etcdctl` and the keys of locks have it in hex.
 *
 * @param {string} id
 */
export const formatLeaseId = (id) => BigInt(id).toString(16);

/**
 * @param {string} hex
 * @returns the id in decimal; null if the text is not a lease's id
 */
export function parseLeaseId(hex) {
  const [, sign, digits] = /^(-?)([0-9a-f]{1,16})$/i.exec(hex) ?? [];
  if (digits === undefined) return null;
  return String(BigInt.asIntN(64, BigInt(`0x${digits}`) * (sign === "" ? 1n : -1n)));
}

/** @param {string} id in decimal */
export const leaseLink = (id) => ({
  text: formatLeaseId(id),
  href: `#leases/${formatLeaseId(id)}`,
});

/**
 * etcd's range end for all keys that begin with `prefix`; a zero byte means all keys.
 *
 * @param {Uint8Array} prefix
 */
export function prefixEnd(prefix) {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return Uint8Array.of(0);
  const end = prefix.slice(0, last + 1);
  end[last] += 1;
  return end;
}

/**
 * Whether a key or a prefix belongs to private state, which the node refuses to every user of the console.
 *
 * @param {Uint8Array} bytes
 */
export const isPrivate = (bytes) =>
  encodeText("dstack-cluster/.private/").every((byte, position) => byte === bytes[position]);

export const privateNotice =
  "This is private state. Only the app or service that owns it can read it.";

const servicesPrefix = encodeText("dstack-cluster/");

/**
 * The ranges of keys with `prefix`, from one key on. The cluster's own keys are left out unless the prefix names them.
 *
 * @param {Uint8Array} prefix
 * @param {Uint8Array} from
 *
 * @returns `[from, to]` of each range, in their order
 */
export function keyRanges(prefix, from) {
  const spansServiceKeys =
    prefix.length < servicesPrefix.length &&
    prefix.every((byte, position) => byte === servicesPrefix[position]);
  const to = prefixEnd(prefix);
  if (!spansServiceKeys) return [[from, to]];
  const afterServiceKeys = prefixEnd(servicesPrefix);
  if (isBefore(from, servicesPrefix)) {
    return [
      [from, servicesPrefix],
      [afterServiceKeys, to],
    ];
  }
  return [[isBefore(from, afterServiceKeys) ? afterServiceKeys : from, to]];
}

/**
 * @param {Uint8Array} bytes
 * @param {Uint8Array} other
 */
function isBefore(bytes, other) {
  const position = bytes.findIndex((byte, index) => byte !== other[index]);
  return position < 0 ? bytes.length < other.length : bytes[position] < (other[position] ?? -1);
}
