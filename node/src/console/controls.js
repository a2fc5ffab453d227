/** Controls for long lists: a search field, and buttons that turn pages. */
import { h, setText } from "./dom.js";
import { count } from "./format.js";

/** @param {{ label: string, hint: string, action: string, submit(value: string): void }} options */
export function field({ label, hint, action, submit }) {
  const input = h("input", { type: "search", placeholder: hint, spellcheck: "false" });
  /** @param {Event} event */
  const send = (event) => {
    event.preventDefault();
    submit(input.value);
  };
  const labelElement = h("label", {}, h("span", {}, label), input);
  return { input, element: h("form", { submit: send }, labelElement, h("button", {}, action)) };
}

/** Each row costs a request, so the pages are short. */
export const rowsPerPage = 20;

/**
 * The buttons are hidden while the list fits on one page.
 *
 * @param {() => unknown} onTurn
 */
export function pager(onTurn) {
  const back = h("button", { type: "button", click: () => turn(-1) }, "Back");
  const next = h("button", { type: "button", click: () => turn(1) }, "Next");
  const position = h("span", { class: "quiet" });
  const element = h("div", { class: "actions pager", hidden: "" }, back, next, position);
  let pageIndex = 0;

  /** @param {number} by */
  function turn(by) {
    pageIndex += by;
    onTurn();
  }

  return {
    element,
    reset() {
      pageIndex = 0;
    },
    /**
     * Returns the items on the current page, or on the last page if the list has become shorter.
     *
     * @template Item
     * @param {readonly Item[]} items
     */
    select(items) {
      const lastIndex = Math.ceil(items.length / rowsPerPage) - 1;
      pageIndex = Math.max(0, Math.min(pageIndex, lastIndex));
      const start = pageIndex * rowsPerPage;
      const page = items.slice(start, start + rowsPerPage);
      element.hidden = lastIndex < 1;
      back.disabled = pageIndex === 0;
      next.disabled = pageIndex === lastIndex;
      const range = `${count(start + 1)} to ${count(start + page.length)}`;
      setText(position, `${range} of ${count(items.length)}`);
      return page;
    },
  };
}
