/** Sends the page's requests to the member of source.js, and repeats those that are safe to repeat. */
import { sourceSignal, sourceUrl } from "./source.js";

/**
 * @typedef {object} RequestOptions
 * @property {string} [method]
 * @property {object | undefined} [body] sent as JSON
 * @property {"read" | "command" | "write"} [kind] A read changes nothing, and is the default for GET. A service's command
 * is repeated with one Idempotency-Key, so it is applied once. A write is never repeated.
 * @property {() => Record<string, string>} [credentials] called for each attempt, because they depend on the member
 */

/** Long enough for the stream to notice a silent member, and to find another. */
const repeatMsMax = 10_000;
const pauseMs = 300;
/** A member responds like this if the leader fails during a command. */
const leaderlessStatuses = [503, 504];

/**
 * Rejects with an Error for the user if no member responds. Fires `tokenrejected` at the window if a member no longer
 * accepts the request's token.
 *
 * @param {string} path from the node's root, without the first slash
 * @param {RequestOptions} [options]
 * @returns {Promise<Response>} with its whole body received
 */
export async function request(path, options = {}) {
  const { method = "GET", body, kind = method === "GET" ? "read" : "write", credentials } = options;
  /** @type {Record<string, string>} */
  const headers = {};
  if (body !== undefined) headers["content-type"] = "application/json";
  if (kind === "command") headers["idempotency-key"] = createIdempotencyKey();
  const firstToken = credentials?.().authorization;
  const deadlineMs = performance.now() + repeatMsMax;
  // Each user has a separate set of idempotency keys, so a command is repeated only for the same user.
  while (kind === "read" || credentials?.().authorization === firstToken) {
    const init = {
      method,
      headers: { ...headers, ...credentials?.() },
      body: JSON.stringify(body),
    };
    const response = await fetchWhole(path, init);
    if (response?.status === 401 && "authorization" in init.headers)
      dispatchEvent(new Event("tokenrejected"));
    const isLast = kind === "write" || performance.now() > deadlineMs;
    const awaitsLeader = kind === "command" && leaderlessStatuses.includes(response?.status ?? 0);
    if (response !== null && (isLast || !awaitsLeader)) return response;
    if (isLast) break;
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
  throw new Error(
    kind === "read"
      ? "No member responds to this page."
      : "The member did not respond. Check whether the change was made before you try again.",
  );
}

/**
 * @param {string} path
 * @param {RequestInit} init
 * @returns {Promise<Response | null>} null if the member failed before the end of its response
 */
async function fetchWhole(path, init) {
  try {
    const response = await fetch(sourceUrl(path), { ...init, signal: sourceSignal() });
    const bytes = await response.arrayBuffer();
    return new Response(bytes.byteLength === 0 ? null : bytes, response);
  } catch {
    return null;
  }
}

/** Pages that are served over plain HTTP have no `crypto.randomUUID`. */
const createIdempotencyKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
