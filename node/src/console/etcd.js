/**
 * Accesses the store through etcd's JSON API at the node that served the page. Keys are bytes: base64 here,
 * percent-encoded in URLs.
 */
import { credentials } from "./session.js";

/** @import { EtcdResponses } from "../../browser/responses.ts" */

/**
 * @template {keyof EtcdResponses} Path
 * @param {Path} path
 * @param {object} body
 * @returns {Promise<EtcdResponses[Path]>}
 * @throws Error whose message is for the user
 */
export async function callEtcd(path, body) {
  let response;
  try {
    response = await fetch(`v3/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...credentials() },
      body: JSON.stringify(body),
    });
  } catch {
    throw new Error("This node cannot serve the store at the moment.");
  }
  const result = await response.json();
  if (response.ok) return result;
  throw new Error(friendlyMessages[result.message] ?? result.message);
}

/** @type {Record<string, string>} */
const friendlyMessages = {
  "etcdserver: user name is empty": "Permissions are on: sign in to see the store.",
  "etcdserver: permission denied": "Permission denied for this user.",
  "etcdserver: invalid auth token": "The session has ended: sign in again.",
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
