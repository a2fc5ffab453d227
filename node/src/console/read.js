/** Calls services at the node that served the page. */
import { credentials } from "./session.js";

/** @throws Error whose message is for the user; `status` of HTTP and `code` of the problem, if there was an answer */
export const read = async (path) => (await call("GET", `api/v1/${path}`)).json();

/** As `read`, for answers that are not JSON. */
export const readText = async (path) => (await call("GET", `api/v1/${path}`)).text();

/** As `read`; null: nothing was answered. @param path from the node's root @param body sent as JSON, if given */
export async function change(method, path, body) {
  const text = await (await call(method, path, body)).text();
  return text === "" ? null : JSON.parse(text);
}

async function call(method, path, body) {
  const type = body === undefined ? {} : { "content-type": "application/json" };
  const init = { method, headers: { ...credentials(), ...type }, body: JSON.stringify(body) };
  const response = await fetch(path, init).catch(() => {
    throw new Error("This node does not answer.");
  });
  if (response.ok) return response;
  const { detail, code } = await response.json();
  throw Object.assign(new Error(detail), { status: response.status, code });
}
