/** This node's routes, folded by service. */

import { get } from "./api.js";
import { field } from "./controls.js";
import { h, panel, setText } from "./dom.js";
import { errorMessage, pluralize } from "./format.js";
import { sourceLink } from "./source.js";

/** @import { Route } from "../../browser/responses.ts" */

/** These groups come last, because they are the same in every cluster. */
const nodeGroup = "The node itself";
const aliasGroup = "Aliases";

/** @type {Promise<readonly Route[]> | null} */
let routes = null;

/** The routes are fetched once, because they change only when the node restarts. */
function listRoutes() {
  routes ??= get("./").then(
    (/** @type {{ endpoints: Route[] }} */ { endpoints }) => endpoints,
    (error) => {
      routes = null;
      throw error;
    },
  );
  return routes;
}

/** @param {string} path */
export const hasRoute = async (path) => (await listRoutes()).some((route) => route.path === path);

export function routeList() {
  const search = field({ label: "Route", hint: "Path or words", action: "Find", submit: load });
  const note = h("p", { class: "quiet", role: "status" });
  const list = h("div", { class: "services" });
  const docs = sourceLink("docs", "Try them out");
  const description = sourceLink("openapi.json", "the OpenAPI document");
  const links = h("p", {}, docs, ", or download ", description, ".");
  const tools = h("div", { class: "tools" }, search.element);
  /** @type {string | null} */
  let shownFilter = null;

  async function load() {
    try {
      const all = await listRoutes();
      const filter = search.input.value.trim();
      // Groups that the user has opened stay open.
      if (filter === shownFilter) return;
      shownFilter = filter;
      const groups = groupRoutes(all, filter);
      list.replaceChildren(...groups.map(([name, group]) => fold(name, group, filter !== "")));
      setText(note, groups.length === 0 ? "No route matches." : "");
    } catch (error) {
      setText(note, errorMessage(error));
    }
  }

  search.input.addEventListener("input", load);
  return { element: panel("Routes", links, tools, note, list), load };
}

/**
 * @param {readonly Route[]} all
 * @param {string} filter words that a route must all contain
 * @returns {[string, Route[]][]} each group's name and routes
 */
export function groupRoutes(all, filter) {
  const words = filter.toLowerCase().split(/\s+/);
  const matching = all.filter(({ method, path, about }) =>
    words.every((word) => `${method} ${path} ${about}`.toLowerCase().includes(word)),
  );
  /** @param {string} name */
  const rank = (name) => [nodeGroup, aliasGroup].indexOf(name);
  return [...Map.groupBy(matching.map(withGroup), ({ group }) => group)].sort(
    ([a], [b]) => rank(a) - rank(b) || a.localeCompare(b),
  );
}

/**
 * The description of a service's route begins with the service's name.
 *
 * @param {Route} route
 */
function withGroup(route) {
  const otherGroup = route.about.startsWith("alias of ") ? aliasGroup : nodeGroup;
  const [, group = otherGroup, about = route.about] = /^([\w-]+): (.*)$/s.exec(route.about) ?? [];
  return { ...route, group, about };
}

/**
 * @param {string} name
 * @param {readonly Route[]} group
 * @param {boolean} isOpen
 */
function fold(name, group, isOpen) {
  const size = h("span", { class: "quiet" }, pluralize(group.length, "route"));
  const summary = h("summary", {}, h("strong", {}, name), " ", size);
  const heads = ["Method", "Path", "What it does"].map((text) => h("th", { scope: "col" }, text));
  const head = h("thead", {}, h("tr", {}, ...heads));
  const table = h("table", { "aria-label": name }, head, h("tbody", {}, ...group.map(row)));
  return h("details", { open: isOpen }, summary, table);
}

/** @param {Route} route */
function row({ method, path, about }) {
  const isLinkable =
    method === "GET" && !path.includes("{") && !about.includes("?key=") && path !== "/";
  return h(
    "tr",
    {},
    h("td", {}, method),
    h("th", { scope: "row" }, isLinkable ? sourceLink(path.slice(1), path) : path),
    h("td", {}, about),
  );
}
