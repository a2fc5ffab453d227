/** Calls services for the signed-in user. */
import { request } from "./request.js";
import { credentials } from "./session.js";

/** @import { RequestOptions } from "./request.js" */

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
export const get = async (path) => (await call(path)).json();

/**
 * Fetches JSON from below `/api/v1/`. Rejects with an ApiError, or with an Error if no member responds.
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
export const readText = async (path) => (await call(`api/v1/${path}`)).text();

/**
 * Sends a request that changes something. It is never repeated. An empty response gives null.
 *
 * @template Body
 * @param {string} method
 * @param {string} path from the node's root
 * @param {object} [body] sent as JSON, if given
 * @returns {Promise<Body>}
 *
 */
export async function change(method, path, body) {
  const text = await (await call(path, { method, body })).text();
  return JSON.parse(text || "null");
}

/**
 * Posts a request that changes nothing, such as one for a plan.
 *
 * @template Body
 * @param {string} path from the node's root
 * @param {object} body
 * @returns {Promise<Body>}
 */
export const query = async (path, body) =>
  (await call(path, { method: "POST", body, kind: "read" })).json();

/**
 * Posts a service's command, which is applied once even if the member or the leader fails meanwhile.
 *
 * @param {string} path from the node's root
 */
export const command = (path) => call(path, { method: "POST", kind: "command" });

/**
 * @param {string} path
 * @param {RequestOptions} [options]
 */
async function call(path, options) {
  const response = await request(path, { ...options, credentials });
  if (response.ok) return response;
  const { detail, code } = await response.json();
  throw new ApiError(detail, response.status, code);
}
