/** Lists this node's routes: those of its services, then its own. */
import { h, setText } from "./dom.js";

/** @import { Route } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */

/** @returns {View} */
export function services() {
  const lists = h("div", { class: "services" });
  const problem = h("p", { role: "status" });

  async function load() {
    try {
      const response = await fetch("./", { headers: { accept: "application/json" } });
      /** @type {{ endpoints: Route[] }} */
      const { endpoints } = await response.json();
      const groups = Map.groupBy(endpoints.map(named), ({ service }) => service);
      // The node's own come last: they are the same everywhere.
      const names = [...groups.keys()].sort((a, b) => Number(a === own) - Number(b === own));
      lists.replaceChildren(...names.map((name) => table(name, groups.get(name) ?? [])));
      setText(problem, "");
    } catch {
      setText(problem, "This node is unreachable.");
    }
  }

  const title = h("h1", { class: "plain" }, "Services");
  const docs = h("a", { href: "docs" }, "Try them out");
  const description = h("a", { href: "openapi.json" }, "the OpenAPI document");
  const ways = h("p", { class: "ways" }, docs, ", or download ", description, ".");
  return { element: h("div", {}, title, ways, problem, lists), open: load };
}

const own = "The node itself";

/**
 * A service's entries begin with its name.
 *
 * @param {Route} entry
 */
function named({ about, ...route }) {
  const [, service = own, rest = about] = /^([\w-]+): (.*)$/s.exec(about) ?? [];
  return { ...route, service, about: rest };
}

/**
 * @param {string} name
 * @param {readonly Route[]} routes
 */
function table(name, routes) {
  const heads = ["Method", "Path", "What it does"].map((text) => h("th", { scope: "col" }, text));
  const head = h("thead", {}, h("tr", {}, ...heads));
  return h("table", {}, h("caption", {}, name), head, h("tbody", {}, ...routes.map(row)));
}

/** @param {Route} route */
function row({ method, path, about }) {
  const isOpen =
    method === "GET" && !path.includes("{") && !about.includes("?key=") && path !== "/";
  return h(
    "tr",
    {},
    h("td", {}, method),
    h("th", { scope: "row" }, isOpen ? h("a", { href: path }, path) : path),
    h("td", {}, about),
  );
}
