/** Tables whose rows are updated in place, so that the user keeps the scroll position and the focus. */
import { h, setAttribute, setText, syncList } from "./dom.js";

/** @import { Component } from "./dom.js" */

/**
 * @typedef {{ text: string, href?: string }} Anchor Without `href` it is plain text.
 * @typedef {{ text: string, href?: string, tone?: string | undefined, share?: number }} Cell `share` is a percentage.
 */

/**
 * @template Item
 * @typedef {(item: Item) => string | Cell} RenderCell
 */

/**
 * @template Item
 * @typedef {{ renderCell: RenderCell<Item>, act(item: Item): unknown }} ButtonColumn
 */

/**
 * The columns by their headings: text, a button, or a list of links. The first column names the row.
 *
 * @template Item
 * @typedef {Record<string, RenderCell<Item> | ButtonColumn<Item> | { links(item: Item): readonly Anchor[] }>} Columns
 */

/**
 * @template Item
 * @param {{ title: string, columns: Columns<Item>, getKey: (item: NoInfer<Item>, index: number) => unknown }} options
 */
export function liveTable({ title, columns, getKey }) {
  const names = Object.keys(columns);
  // ARIA roles are set explicitly: in a narrow window rows become cards, and some browsers then forget them.
  const heads = names.map((name) => h("th", { scope: "col", role: "columnheader" }, name));
  const body = h("tbody", { role: "rowgroup" });
  /** @type {(items: readonly Item[]) => void} */
  const show = syncList(body, getKey, () => {
    const cells = Object.entries(columns).map(([name, column], index) =>
      "links" in column ? linksCell(name, column.links) : cell(name, column, index === 0),
    );
    return {
      element: h("tr", { role: "row" }, ...cells.map(({ element }) => element)),
      update(item) {
        for (const rowCell of cells) rowCell.update(item);
      },
    };
  });
  const element = h(
    "table",
    { class: "cards", role: "table", "aria-label": title },
    h("thead", { role: "rowgroup" }, h("tr", { role: "row" }, ...heads)),
    body,
  );
  return {
    element,
    /** @param {readonly Item[]} items */
    show(items) {
      show(items);
      element.hidden = items.length === 0;
    },
  };
}

/**
 * @template Item
 * @param {string} name
 * @param {RenderCell<Item> | ButtonColumn<Item>} column
 * @param {boolean} isFirst
 * @returns {Component<Item>}
 */
function cell(name, column, isFirst) {
  const { renderCell, act } =
    typeof column === "function" ? { renderCell: column, act: undefined } : column;
  /** @type {Item} */
  let shownRow;
  const content =
    act === undefined
      ? h("a", { class: "badge" })
      : h("button", { type: "button", click: () => act(shownRow) });
  const element = isFirst
    ? h("th", { scope: "row", role: "rowheader" }, content)
    : h("td", { role: "cell", "data-name": name }, content);
  return {
    element,
    update(item) {
      shownRow = item;
      const rendered = renderCell(item);
      /** @type {Cell} */
      const { text, href, tone, share } =
        typeof rendered === "string" ? { text: rendered } : rendered;
      setText(content, text);
      // In a narrow window rows are shown as cards, which hide empty cells.
      setAttribute(element, "data-none", text === "–");
      setAttribute(content, "href", href);
      setAttribute(content, "data-tone", tone);
      setAttribute(content, "data-share", share);
      if (share !== undefined) content.style.setProperty("--share", `${share}%`);
    },
  };
}

/**
 * @template Item
 * @param {string} name
 * @param {(item: Item) => readonly Anchor[]} getLinks
 * @returns {Component<Item>}
 */
function linksCell(name, getLinks) {
  const element = h("td", { role: "cell", "data-name": name });
  /** @type {(links: readonly Anchor[]) => void} */
  const show = syncList(
    element,
    ({ text, href }) => `${href} ${text}`,
    ({ text, href = null }) => ({ element: h("a", { href }, text), update: () => undefined }),
  );
  return {
    element,
    update(item) {
      const links = getLinks(item);
      show(links);
      setAttribute(element, "data-none", links.length === 0);
    },
  };
}
