/** The picture of a member's token. It is shown as an image, in which a browser runs no scripts and loads nothing. */

import { h, setAttribute } from "./dom.js";
import { request } from "./request.js";

/** @import { Component } from "./dom.js" */

/** A picture is fetched again after this time, in case the node's endpoint lagged or failed. */
const refreshMs = 60_000;

/**
 * A button that enlarges the picture. It stays hidden if the contract draws none.
 *
 * @returns {Component<{ tokenId: string, standing: string }>}
 */
export function tokenPicture() {
  const image = h("img");
  const button = h(
    "button",
    { type: "button", class: "token", hidden: true, "aria-pressed": "false", click: toggle },
    image,
  );
  let latest = { key: "", timeMs: 0 };

  function toggle() {
    setAttribute(button, "aria-pressed", String(button.ariaPressed !== "true"));
  }

  return {
    element: button,
    async update({ tokenId, standing }) {
      const wanted = { key: `${tokenId} ${standing}`, timeMs: performance.now() };
      if (wanted.key === latest.key && wanted.timeMs < latest.timeMs + refreshMs) return;
      const hasChanged = wanted.key !== latest.key;
      latest = wanted;
      const picture = await fetchPicture(tokenId);
      if (latest !== wanted) return;
      // If no member responded, the next report causes another attempt.
      if (picture === undefined) latest = { key: "", timeMs: 0 };
      if (picture === undefined || (picture === null && !hasChanged)) return;
      setAttribute(image, "src", picture);
      setAttribute(image, "alt", `Picture of token ${tokenId}`);
      button.hidden = picture === null;
    },
  };
}

/**
 * @param {string} tokenId
 * @returns {Promise<string | null | undefined>} null if there is no picture; undefined if no member responds
 */
async function fetchPicture(tokenId) {
  try {
    const response = await request(`@cluster/tokens/${encodeURIComponent(tokenId)}`);
    return (await response.json()).image ?? null;
  } catch {
    return undefined;
  }
}
