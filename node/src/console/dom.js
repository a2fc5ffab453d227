/** Elements without a framework: made once, then changed only where what they show has changed. */

import { shortOf } from "./format.js";

const svgTags = new Set(["svg", "g", "path", "circle", "line", "text"]);

/**
 * @param {string} tag
 * @param {Record<string, unknown>} given attributes; functions are listeners, and what is null or false is left out
 * @param {...(Node | string | null)} children
 */
export function h(tag, given = {}, ...children) {
  const element = svgTags.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  for (const [name, value] of Object.entries(given)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else setAttribute(element, name, value);
  }
  element.append(...children.filter((child) => child !== null));
  return element;
}

export function setAttribute(element, name, value) {
  if (value === null || value === undefined || value === false) element.removeAttribute(name);
  else if (element.getAttribute(name) !== String(value)) element.setAttribute(name, String(value));
}

/** Screen readers and selections notice each write, even of an unchanged value. */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Keeps one child for each item, in order, so that a user who reads or has opened one does not lose it.
 *
 * @param make called once for each key: gives `{ element, update(item) }`
 */
export function keepList(parent, keyOf, make) {
  const known = new Map();
  return (items) => {
    const keys = new Set(items.map(keyOf));
    for (const [key, { element }] of known) {
      if (keys.has(key)) continue;
      element.remove();
      known.delete(key);
    }
    for (const [at, item] of items.entries()) {
      const key = keyOf(item, at);
      const row = known.get(key) ?? make(item);
      known.set(key, row);
      row.update(item);
      if (parent.children[at] !== row.element)
        parent.insertBefore(row.element, parent.children[at]);
    }
  };
}

/** A wallet or a hash in short form. The user can open it to see all of it, and `details`. */
export function shortHash(hash, label, ...details) {
  const summary = h("summary", {}, label, h("code", {}, shortOf(hash)));
  return h("details", { class: "short-hash" }, summary, h("code", {}, hash), ...details);
}

/** A part of a page with its heading. */
export function panel(title, ...children) {
  const id = `panel-${title.toLowerCase().replaceAll(/\W+/g, "-")}`;
  return h(
    "section",
    { class: "panel", "aria-labelledby": id },
    h("h2", { id }, title),
    ...children,
  );
}

/** Names and values, in the order of both. */
export function pairs(names) {
  const values = names.map(() => h("dd"));
  const rows = names.map((name, at) => h("div", {}, h("dt", {}, name), values[at]));
  return {
    element: h("dl", { class: "facts" }, ...rows),
    show(texts) {
      for (const [at, text] of texts.entries()) setText(values[at], text);
    },
  };
}

/** One figure with its name and a line that explains it. */
export function tile(title, ...more) {
  const value = h("dd", { class: "value" });
  const note = h("dd", { class: "note" });
  const element = h("div", { class: "tile" }, h("dt", {}, title), value, note, ...more);
  return {
    element,
    show(text, rest) {
      setText(value, text);
      setText(note, rest);
    },
  };
}
