/** Calls services at the node that served the page. */
import { credentials } from "./session.js";

/** An error response from the node. Its message is meant for the user. */
export class ApiError extends Error {
  /**
   * @param {string} detail
   * @param {number} status
   * @param {string} code
   */
  constructor(detail, status, code) {
    super(detail);
    this.status = status;
    this.code = code;
  }
}

/** @param {unknown} error */
export const isDenial = (error) => error instanceof ApiError && error.status === 403;

/**
 * Fetches JSON from one of the node's own routes. Rejects like `read`.
 *
 * @template Body
 * @param {string} path from the node's root
 * @returns {Promise<Body>}
 */
export const get = async (path) => (await call("GET", path)).json();

/**
 * Fetches JSON from below `/api/v1/`. Rejects with an ApiError, or with an Error if the node is unreachable.
 *
 * @template Body
 * @param {string} path
 * @returns {Promise<Body>}
 */
export const read = (path) => get(`api/v1/${path}`);

/**
 * Like `read`, for responses that are not JSON.
 *
 * @param {string} path
 */
export const readText = async (path) => (await call("GET", `api/v1/${path}`)).text();

/**
 * Sends a request that changes something. An empty response gives null.
 *
 * @template Body
 * @param {string} method
 * @param {string} path from the node's root
 * @param {object} [body] sent as JSON, if given
 * @returns {Promise<Body>}
 *
 */
export async function change(method, path, body) {
  const text = await (await call(method, path, body)).text();
  return JSON.parse(text || "null");
}

/**
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 */
async function call(method, path, body) {
  /** @type {Record<string, string>} */
  const type = body === undefined ? {} : { "content-type": "application/json" };
  const init = { method, headers: { ...credentials(), ...type }, body: JSON.stringify(body) };
  const response = await fetch(path, init).catch(() => {
    throw new Error("This node is unreachable.");
  });
  if (response.ok) return response;
  const { detail, code } = await response.json();
  throw new ApiError(detail, response.status, code);
}
