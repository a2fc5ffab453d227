/** Draws the members' connections and latencies as a ring and as a table. */

import { linkFinder } from "./clusterState.js";
import { h, panel, setAttribute, setText, syncList } from "./dom.js";
import { ago, latency } from "./format.js";

/** @import { Link, Member } from "../../browser/responses.ts" */
/** @import { Component, Panel } from "./dom.js" */
/** @import { FindLink } from "./clusterState.js" */

/**
 * @typedef {{ member: Member, key: string, x: number, y: number }} Vertex
 * @typedef {{ a: Vertex, b: Vertex, key: string, state: string, ms: number | null }} Edge
 * @typedef {{ name?: string, text?: string, note?: string, tone?: string }} MatrixCell
 * @typedef {{ element: Element, show(members: readonly Member[], findLink: FindLink): void }} Diagram
 */

/** @returns {Panel} */
export function mesh() {
  const parts = [ring(), matrix()];
  const element = panel(
    "Connections between members",
    h("div", { class: "mesh" }, ...parts.map((part) => part.element)),
  );
  return {
    element,
    update(report, reports) {
      const members = report.members ?? [];
      element.hidden = members.length < 2;
      if (element.hidden) return;
      for (const part of parts) part.show(members, linkFinder(report, reports));
    },
  };
}

const radius = 100;
/** With more members, numbers on the lines would cover one another. */
const labelledMax = 5;

/** @returns {Diagram} */
function ring() {
  const [lines, labels, vertices] = [h("g"), h("g"), h("g")];
  /** @param {{ key: string }} item */
  const getKey = ({ key }) => key;
  /** @type {(items: readonly (Edge & { scale: number })[]) => void} */
  const showLines = syncList(lines, getKey, line);
  /** @type {(items: readonly Edge[]) => void} */
  const showLabels = syncList(labels, getKey, label);
  /** @type {(items: readonly Vertex[]) => void} */
  const showVertices = syncList(vertices, getKey, vertex);
  const element = h("svg", { class: "ring", "aria-hidden": "true" }, lines, labels, vertices);
  return {
    element,
    show(members, findLink) {
      const placed = members.map((member, index) => {
        const angle = (2 * Math.PI * index) / members.length - Math.PI / 2;
        const [x, y] = [radius * Math.cos(angle), radius * Math.sin(angle)];
        return { member, key: member.wallet, x, y };
      });
      const bottom = Math.max(...placed.map(({ y }) => y));
      setAttribute(element, "viewBox", `-140 -132 280 ${bottom + 164}`);
      const pairs = placed.flatMap((a, index) =>
        placed
          .slice(index + 1)
          .map((b) => ({ a, b, key: a.key + b.key, ...describeEdge(a, b, findLink) })),
      );
      // Broken links are drawn on top. With many members the lines are thinner, to leave room between them.
      /** @param {{ state: string }} edge */
      const isCut = ({ state }) => Number(state === "cut");
      const scale = Math.min(1, labelledMax / members.length);
      const drawn = pairs.toSorted((a, b) => isCut(a) - isCut(b));
      showLines(drawn.map((pair) => ({ ...pair, scale })));
      showLabels(members.length > labelledMax ? [] : pairs);
      showVertices(placed);
    },
  };
}

/**
 * A link as both of its members report it, the worse report first.
 *
 * @param {Vertex} first
 * @param {Vertex} second
 * @param {FindLink} findLink
 */
function describeEdge({ member: a }, { member: b }, findLink) {
  const links = [findLink(a, b), findLink(b, a)].filter((link) => link !== undefined);
  if (links.length === 0) return { state: "unknown", ms: null };
  if (links.some(({ connected }) => !connected)) return { state: "cut", ms: null };
  const measured = links.flatMap(({ roundTripMs }) => roundTripMs ?? []);
  return { state: "up", ms: measured.length === 0 ? null : Math.max(...measured) };
}

/** @returns {Component<Edge & { scale: number }, Element>} */
function line() {
  const element = h("line");
  return {
    element,
    update({ a, b, state, ms, scale }) {
      const ends = { x1: a.x, y1: a.y, x2: b.x, y2: b.y };
      for (const [name, value] of Object.entries(ends)) setAttribute(element, name, value);
      setAttribute(element, "class", state);
      // Slower links are thinner: the width is 4 up to a millisecond, and 1 from a second.
      const width = 4 - Math.min(3, Math.max(0, Math.log10(ms ?? 1)));
      setAttribute(element, "stroke-width", state === "up" ? (width * scale).toFixed(1) : 2);
    },
  };
}

/** @returns {Component<Edge, Element>} */
function label() {
  const element = h("text");
  return {
    element,
    update({ a, b, ms }) {
      // The label is off-centre, because with four members the diagonals cross at their midpoints.
      setAttribute(element, "x", a.x * 0.6 + b.x * 0.4);
      setAttribute(element, "y", a.y * 0.6 + b.y * 0.4);
      setText(element, ms === null ? "" : latency(ms));
    },
  };
}

/** Longer names would not fit into the drawing. */
const nameLengthMax = 10;

/** @returns {Component<Vertex, Element>} */
function vertex() {
  const circle = h("circle", { r: 7 });
  const text = h("text");
  return {
    element: h("g", {}, circle, text),
    update({ member: { name }, x, y }) {
      setAttribute(circle, "cx", x);
      setAttribute(circle, "cy", y);
      setAttribute(text, "x", x);
      setAttribute(text, "y", y < 0 ? y - 18 : y + 18);
      setText(text, name.length > nameLengthMax ? `${name.slice(0, nameLengthMax - 1)}…` : name);
    },
  };
}

/**
 * Each row has one member's report of its links to the others.
 *
 * @returns {Diagram}
 */
function matrix() {
  const [heads, body] = [h("tr"), h("tbody")];
  /**
   * @param {unknown} _
   * @param {number} index
   */
  const byIndex = (_, index) => index;
  /** @type {(names: readonly string[]) => void} */
  const showHeads = syncList(heads, byIndex, () => {
    const element = h("th", { scope: "col" });
    return { element, update: (/** @type {string} */ name) => setText(element, name) };
  });
  /** @type {(rows: readonly (readonly MatrixCell[])[]) => void} */
  const showRows = syncList(body, byIndex, () => {
    const element = h("tr");
    return { element, update: syncList(element, byIndex, cell) };
  });
  const title = "Round trips between the members";
  const table = h("table", { "aria-label": title }, h("thead", {}, heads), body);
  return {
    // The region is focusable, so that the arrow keys can scroll a table that is wider than the window.
    element: h("div", { class: "wide", role: "region", "aria-label": title, tabindex: 0 }, table),
    show(members, findLink) {
      showHeads(["From", ...members.map(({ name }) => `to ${name}`)]);
      showRows(
        members.map((from) => [
          { name: from.name },
          ...members.map((to) => (from === to ? { text: "–" } : describeLink(findLink(from, to)))),
        ]),
      );
    },
  };
}

/**
 * @param {Link | undefined} link
 * @returns {MatrixCell}
 */
function describeLink(link) {
  if (link === undefined) return { text: "no response" };
  const { connected, roundTripMs, lastHeardMs } = link;
  if (connected) return { text: roundTripMs === null ? "…" : latency(roundTripMs) };
  const note = lastHeardMs === null ? "never heard" : ago(lastHeardMs);
  return { text: "cut off", note, tone: "bad" };
}

/**
 * @param {MatrixCell} content
 * @returns {Component<MatrixCell>}
 */
function cell({ name }) {
  if (name !== undefined) {
    const element = h("th", { scope: "row" });
    return { element, update: (member) => setText(element, member.name ?? "") };
  }
  const [badge, noteText] = [h("span", { class: "badge" }), h("span", { class: "quiet" })];
  return {
    element: h("td", {}, badge, " ", noteText),
    update({ text = "", note = "", tone }) {
      setText(badge, text);
      setAttribute(badge, "data-tone", tone);
      setText(noteText, note);
    },
  };
}
