/** The counter's value and the button that increments it, beside the overview's headline. */
import { ApiError, command, get } from "./api.js";
import { h, setText, tile } from "./dom.js";
import { count, errorMessage } from "./format.js";
import { serialize } from "./serialize.js";
import { askToSignIn, onSession, userName } from "./session.js";

/** @import { Panel } from "./dom.js" */

const slowMs = 300;

/** @returns {Panel} */
export function counter() {
  const figure = tile("Counter");
  figure.element.className = "";
  const button = h("button", { type: "button", class: "main", click: increment }, "Increment");
  const problem = h("p", { class: "problem", role: "alert" });
  const progress = h("p", { class: "quiet", role: "status" });
  const element = h(
    "div",
    { class: "counter", hidden: "" },
    h("dl", {}, figure.element),
    button,
    progress,
    problem,
  );
  let isHealthy = false;

  // Unlike `/counter`, `/status` needs neither a login nor a leader. It lacks the field if the service is off.
  const load = serialize(async () => {
    try {
      /** @type {{ counter_value?: number | null }} */
      const { counter_value: value } = await get("status");
      element.hidden = value === undefined;
      figure.show(...describeCounter(value ?? null, { isHealthy, user: userName() }));
    } catch {
      figure.show("", "no member responds");
    }
  });

  async function increment() {
    setText(problem, "");
    const timer = setTimeout(() => setText(progress, "Waiting for the members…"), slowMs);
    try {
      await command("increment");
      await load();
    } catch (error) {
      if (error instanceof ApiError && error.status === 401) askToSignIn();
      else setText(problem, errorMessage(error));
    }
    clearTimeout(timer);
    setText(progress, "");
  }

  onSession(() => {
    setText(problem, "");
    void load();
  });
  return {
    element,
    update({ health }) {
      // The error of an outage ends with the outage.
      if (health.ok && !isHealthy) setText(problem, "");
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
