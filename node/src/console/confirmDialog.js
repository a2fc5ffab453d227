/** Asks for confirmation before something is replaced or removed. */

import { h, setAttribute, setText } from "./dom.js";
import { errorMessage } from "./format.js";

/**
 * @typedef {{ title: string, about: string, yes: string, act(): Promise<unknown> }} Confirmation
 */

export function confirmDialog() {
  const title = h("h2");
  const about = h("p");
  const problem = h("p", { class: "problem", role: "alert" });
  const cancel = h("button", { type: "button", click: () => element.close() }, "Cancel");
  const yes = h("button", { class: "main" });
  const actions = h("div", { class: "actions" }, cancel, yes);
  const form = h("form", { submit }, title, about, problem, actions);
  /** @type {HTMLDialogElement} */
  const element = h("dialog", {}, form);
  /** @type {Confirmation["act"] | null} */
  let act = null;

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    yes.disabled = true;
    try {
      await act?.();
      element.close();
    } catch (error) {
      setText(problem, errorMessage(error));
    }
    yes.disabled = false;
  }

  return {
    element,
    /** @param {Confirmation} next `act` is called on confirmation; if it throws, the error is shown and the user can retry */
    confirm(next) {
      act = next.act;
      setText(title, next.title);
      setAttribute(element, "aria-label", next.title);
      setText(about, next.about);
      setText(yes, next.yes);
      setText(problem, "");
      element.showModal();
      // The browser's Back button works behind the dialog, and opens something else.
      addEventListener("hashchange", () => element.close(), { once: true });
    },
  };
}
