/** The Services tab: failing effects, the services' wallets, and this node's routes. */
import { h } from "./dom.js";
import { effectTables } from "./effects.js";
import { livePage } from "./livePage.js";
import { routeList } from "./routes.js";

/** @import { View } from "./dom.js" */

/** @returns {View} */
export function services() {
  const [effects, routes] = [effectTables(), routeList()];
  return livePage({
    title: "Services",
    parts: [h("div", { class: "lists" }, effects.element, routes.element)],
    async refresh() {
      await Promise.all([effects.load(), routes.load()]);
    },
  });
}
