/** A page of the console that fetches its data every few seconds while it is visible. */

import { h, setText } from "./dom.js";
import { errorMessage } from "./format.js";
import { serialize } from "./serialize.js";
import { onSession } from "./session.js";

/**
 * `refresh` fetches the data and updates `parts`, the elements below the title.
 * `hasChanged`: called once a second; if it returns true, the page refreshes at once.
 *
 * @param {{ title: string, parts: readonly Node[], refresh(): Promise<void>, hasChanged?: (isVisible: boolean) => boolean, everyMs?: number }} options
 */
export function livePage({ title, parts, refresh, hasChanged = () => false, everyMs = 3_000 }) {
  const problem = h("p", { class: "problem", role: "status" });
  const element = h("div", {}, h("h1", { class: "plain" }, title), problem, ...parts);
  let fetchedMs = Number.NEGATIVE_INFINITY;

  const load = serialize(async () => {
    // No refresh is due until this one has ended.
    fetchedMs = Number.POSITIVE_INFINITY;
    try {
      await refresh();
      setText(problem, "");
    } catch (error) {
      setText(problem, errorMessage(error));
    }
    fetchedMs = performance.now();
  });

  onSession(() => element.hidden || load());
  return {
    element,
    open: load,
    /** Called once a second. */
    update() {
      const isVisible = !(element.hidden || document.hidden);
      const isDue = hasChanged(isVisible) || performance.now() - fetchedMs > everyMs;
      if (isVisible && isDue) void load();
    },
  };
}
