/** A page of the console that fetches its data every few seconds while it is visible. */

import { h, setText } from "./dom.js";
import { errorMessage } from "./format.js";
import { onSession } from "./session.js";

const everyMs = 3_000;

/**
 * `title`: its heading; `parts`: the elements below; `ask`: has these show what holds now.
 * `hasChanged`: comes once a second, with whether the page is seen: whether to ask at once.
 *
 * @param {{ title: string, parts: readonly Node[], ask(): Promise<void>, hasChanged?: (isVisible: boolean) => boolean }} options
 *
 */
export function livePage({ title, parts, ask, hasChanged = () => false }) {
  const problem = h("p", { class: "problem", role: "status" });
  const element = h("div", {}, h("h1", { class: "plain" }, title), problem, ...parts);
  let askedMs = Number.NEGATIVE_INFINITY;

  async function load() {
    askedMs = performance.now();
    try {
      await ask();
      setText(problem, "");
    } catch (error) {
      setText(problem, errorMessage(error));
    }
  }

  onSession(() => element.hidden || load());
  return {
    element,
    open: load,
    /** Called once a second. */
    update() {
      const isSeen = !(element.hidden || document.hidden);
      const isDue = hasChanged(isSeen) || performance.now() - askedMs > everyMs;
      if (isSeen && isDue) void load();
    },
  };
}
