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
      const groups = Map.groupBy(endpoints.map(withServiceName), ({ service }) => service);
      // The node's own routes come last, because they are the same in every cluster.
      const names = [...groups.keys()].sort(
        (a, b) => Number(a === nodeGroupName) - Number(b === nodeGroupName),
      );
      lists.replaceChildren(...names.map((name) => table(name, groups.get(name) ?? [])));
      setText(problem, "");
    } catch {
      setText(problem, "This node is unreachable.");
    }
  }

  const title = h("h1", { class: "plain" }, "Services");
  const docs = h("a", { href: "docs" }, "Try them out");
  const description = h("a", { href: "openapi.json" }, "the OpenAPI document");
  const links = h("p", { class: "ways" }, docs, ", or download ", description, ".");
  return { element: h("div", {}, title, links, problem, lists), open: load };
}

const nodeGroupName = "The node itself";

/**
 * A service's entries begin with its name.
 *
 * @param {Route} entry
 */
function withServiceName({ about, ...route }) {
  const [, service = nodeGroupName, rest = about] = /^([\w-]+): (.*)$/s.exec(about) ?? [];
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
  const isLinkable =
    method === "GET" && !path.includes("{") && !about.includes("?key=") && path !== "/";
  return h(
    "tr",
    {},
    h("td", {}, method),
    h("th", { scope: "row" }, isLinkable ? h("a", { href: path }, path) : path),
    h("td", {}, about),
  );
}
