/**
 * DOM helpers. Elements are created once, and updated only when their content changes. All text reaches the page through
 * these functions, which escape it with bidi.js.
 */

import { escapeBidi } from "./bidi.js";
import { abbreviate } from "./format.js";

/** @import { Report, Reports } from "../../browser/responses.ts" */

/**
 * @typedef {Record<string, ((event: Event) => unknown) | string | number | boolean | null>} Attributes
 * @typedef {{ element: HTMLElement, update(report: Report, reports: Reports): void }} Panel A part of a view that shows the reports.
 * @typedef {{ element: HTMLElement, update?(report: Report): void, open?(argument: string): unknown, showUnreachable?(): void }} View A tab of the console.
 */

/**
 * An element, and the function that makes it show an item.
 *
 * @template Item
 * @template {Element} [Root=HTMLElement]
 * @typedef {{ element: Root, update(item: Item): void }} Component
 */

const svgTags = new Set(["svg", "g", "path", "circle", "line", "text"]);

/**
 * Creates an HTML or SVG element.
 *
 * @template {keyof HTMLElementTagNameMap | keyof SVGElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes functions become event listeners; null and false are omitted
 * @param {...(Node | string | null)} children
 * @returns {Tag extends keyof HTMLElementTagNameMap ? HTMLElementTagNameMap[Tag] : SVGElement}
 */
export function h(tag, attributes = {}, ...children) {
  const element = svgTags.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else setAttribute(element, name, value);
  }
  for (const child of children) {
    if (child !== null) element.append(typeof child === "string" ? escapeBidi(child) : child);
  }
  return /** @type {ReturnType<typeof h<Tag>>} */ (element);
}

/**
 * @param {Element} element
 * @param {string} name
 * @param {unknown} value
 */
export function setAttribute(element, name, value) {
  // A link must keep its target, and browsers show that percent-encoded.
  const text = name === "href" ? String(value) : escapeBidi(String(value));
  if (value === null || value === undefined || value === false) element.removeAttribute(name);
  else if (element.getAttribute(name) !== text) element.setAttribute(name, text);
}

/**
 * Writes only if the text has changed, because every write disturbs screen readers and the user's text selection.
 *
 * @param {Element} element
 * @param {string} text
 */
export function setText(element, text) {
  const escaped = escapeBidi(text);
  if (element.textContent !== escaped) element.textContent = escaped;
}

/**
 * Keeps one child for each item, in order, so that an element that the user is reading or has opened is not replaced.
 *
 * @template Item
 * @param {Element} parent
 * @param {(item: Item, index: number) => unknown} getKey
 * @param {(item: Item) => Component<Item, Element>} createRow called once for each key: gives `{ element, update(item) }`
 * @returns {(items: readonly Item[]) => void}
 */
export function syncList(parent, getKey, createRow) {
  /** @type {Map<unknown, Component<Item, Element>>} */
  const rowsByKey = new Map();
  return (items) => {
    const keys = new Set(items.map(getKey));
    for (const [key, { element }] of rowsByKey) {
      if (keys.has(key)) continue;
      element.remove();
      rowsByKey.delete(key);
    }
    for (const [position, item] of items.entries()) {
      const key = getKey(item, position);
      const row = rowsByKey.get(key) ?? createRow(item);
      rowsByKey.set(key, row);
      row.update(item);
      if (parent.children[position] !== row.element)
        parent.insertBefore(row.element, parent.children[position]);
    }
  };
}

/**
 * A wallet or a hash in short form. The user can open it to see all of it, and `details`.
 *
 * @param {string} hash
 * @param {string} label
 * @param {...Node} details
 */
export function shortHash(hash, label, ...details) {
  const summary = h("summary", {}, label, h("code", {}, abbreviate(hash)));
  return h("details", { class: "short-hash" }, summary, h("code", {}, hash), ...details);
}

/**
 * A part of a page with its heading.
 *
 * @param {string} title
 * @param {...Node} children
 */
export function panel(title, ...children) {
  const id = `panel-${title.toLowerCase().replaceAll(/\W+/g, "-")}`;
  return h(
    "section",
    { class: "panel", "aria-labelledby": id },
    h("h2", { id }, title),
    ...children,
  );
}

/**
 * A list of names and values. `show` expects the values in the order of the names.
 *
 * @param {readonly string[]} names
 */
export function pairs(names) {
  const values = names.map(() => h("dd"));
  const rows = names.map((name, position) => h("div", {}, h("dt", {}, name), values[position]));
  return {
    element: h("dl", { class: "facts" }, ...rows),
    /** @param {readonly string[]} texts */
    show(texts) {
      for (const [position, text] of texts.entries()) setText(values[position], text);
    },
  };
}

/**
 * One figure with its name and a line that explains it.
 *
 * @param {string} title
 * @param {...Node} more
 */
export function tile(title, ...more) {
  const value = h("dd", { class: "value" });
  const note = h("dd", { class: "note" });
  const element = h("div", { class: "tile" }, h("dt", {}, title), value, note, ...more);
  return {
    element,
    /**
     * @param {string} text
     * @param {string} rest
     */
    show(text, rest) {
      setText(value, text);
      setText(note, rest);
    },
  };
}
