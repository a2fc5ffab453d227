/** The counter's value, beside the overview's headline. */
import { get } from "./api.js";
import { h, tile } from "./dom.js";
import { count } from "./format.js";
import { serialize } from "./serialize.js";
import { userName } from "./session.js";

/** @import { Panel } from "./dom.js" */

/** @returns {Panel} */
export function counter() {
  const figure = tile("Counter");
  figure.element.className = "";
  const element = h("dl", { class: "counter", hidden: "" }, figure.element);
  let isHealthy = false;

  // Unlike `/counter`, `/status` needs neither a login nor a leader. It lacks the field if the service is off.
  const load = serialize(async () => {
    try {
      /** @type {{ counter_value?: number | null }} */
      const { counter_value: value } = await get("status");
      element.hidden = value === undefined;
      figure.show(...describeCounter(value ?? null, { isHealthy, user: userName() }));
    } catch {
      figure.show("", "this node is unreachable");
    }
  });

  return {
    element,
    update({ health }) {
      isHealthy = health.ok;
      if (!document.hidden && element.parentElement?.checkVisibility()) void load();
    },
  };
}

/**
 * @param {number | null} value null if the node is starting, or the user may not read the counter
 * @param {{ isHealthy: boolean, user: string | null }} context
 * @returns {[string, string]}
 */
export function describeCounter(value, { isHealthy, user }) {
  if (value !== null) return [count(value), isHealthy ? "" : "may be out of date"];
  if (!isHealthy) return ["", "not known yet"];
  return ["", user === null ? "sign in to see it" : `${user} may not read it`];
}
