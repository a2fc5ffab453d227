/** Tables whose rows stay while their contents change, so that a user does not lose the place or the focus. */
import { h, keepList, setAttribute, setText } from "./dom.js";

/**
 * @param columns by name, what stands there of an item: a text, or `{ text, href, tone, share }`, where `share` is of a
 * hundred. The first one names the row. `{ cellOf, act }` makes a button, which calls `act` with the item; `{ links }`
 * gives any number of `{ text, href }`.
 */
export function liveTable({ title, columns, keyOf }) {
  const names = Object.keys(columns);
  // ARIA roles are set explicitly: in a narrow window rows become cards, and some browsers then forget them.
  const heads = names.map((name) => h("th", { scope: "col", role: "columnheader" }, name));
  const body = h("tbody", { role: "rowgroup" });
  const show = keepList(body, keyOf, () => {
    const cells = names.map((name, at) =>
      columns[name].links === undefined
        ? cell(name, columns[name], at === 0)
        : linksCell(name, columns[name].links),
    );
    return {
      element: h("tr", { role: "row" }, ...cells.map(({ element }) => element)),
      update(item) {
        for (const each of cells) each.update(item);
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
    show(items) {
      show(items);
      element.hidden = items.length === 0;
    },
  };
}

function cell(name, column, isFirst) {
  const { cellOf, act } = typeof column === "function" ? { cellOf: column } : column;
  let shownRow = null;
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
      const shown = cellOf(item);
      const { text, href, tone, share } = typeof shown === "string" ? { text: shown } : shown;
      setText(content, text);
      // A card says only what there is.
      setAttribute(element, "data-none", text === "–");
      setAttribute(content, "href", href);
      setAttribute(content, "data-tone", tone);
      setAttribute(content, "data-share", share);
      if (share !== undefined) content.style.setProperty("--share", `${share}%`);
    },
  };
}

function linksCell(name, linksOf) {
  const element = h("td", { role: "cell", "data-name": name });
  const show = keepList(
    element,
    ({ href }) => href,
    ({ text, href }) => ({ element: h("a", { href }, text), update: () => undefined }),
  );
  return {
    element,
    update(item) {
      const links = linksOf(item);
      show(links);
      setAttribute(element, "data-none", links.length === 0);
    },
  };
}
