/**
 * The member that the page talks to: the node that served it, or another member while that node is unreachable.
 * stream.js chooses it, and all requests and links follow that choice.
 */
import { h, setAttribute } from "./dom.js";

/**
 * Null while the page talks to the node that served it.
 *
 * @type {string | null}
 */
let fallbackOrigin = null;
let abandoned = new AbortController();
/** @type {Set<() => void>} */
const listeners = new Set();

export const sourceOrigin = () => fallbackOrigin ?? location.origin;

/** @param {string} path from the node's root, without the first slash */
export const sourceUrl = (path) => (fallbackOrigin === null ? path : `${fallbackOrigin}/${path}`);

/** Aborted once the page has given up on the current member. A frozen member would never end a request. */
export const sourceSignal = () => abandoned.signal;

/** @param {() => void} listener called whenever the page has changed to another member */
export const onSource = (listener) => listeners.add(listener);

/** Whether `connect` served the page. It verifies the members and chooses among them, so the page must stay with it. */
export const isBehindConnect = () => document.body.hasAttribute("data-through-connect");

/**
 * @param {string} origin
 * @param {{ isPreviousLost: boolean }} reason requests to a member that still responds may finish
 */
export function setSource(origin, { isPreviousLost }) {
  if (origin === sourceOrigin()) return;
  fallbackOrigin = origin === location.origin ? null : origin;
  if (isPreviousLost) {
    abandoned.abort();
    abandoned = new AbortController();
  }
  for (const link of document.querySelectorAll("a")) {
    if (link.dataset.path !== undefined) setAttribute(link, "href", sourceUrl(link.dataset.path));
  }
  for (const listener of listeners) listener();
}

/**
 * A link to a route of whichever member the page talks to.
 *
 * @param {string} path as for `sourceUrl`
 * @param {string} text
 * @param {string | null} [download] the name under which the response is saved
 */
export const sourceLink = (path, text, download = null) =>
  h("a", { href: sourceUrl(path), "data-path": path, download }, text);
