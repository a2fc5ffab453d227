/** The signed-in user. The token stays in this page's memory: a reload signs out. */
import { h, setText } from "./dom.js";

/** @type {{ name: string, token: string } | null} */
let user = null;
/** @type {Set<() => void>} */
const listeners = new Set();

/**
 * Sent with every call that this page makes for its user.
 *
 * @returns {Record<string, string>}
 */
export const credentials = () => (user === null ? {} : { authorization: user.token });

/** Null while nobody is signed in. */
export const userName = () => user?.name ?? null;

/**
 * Calls `listener` whenever somebody has signed in or out.
 *
 * @param {() => void} listener
 */
export const onSession = (listener) => listeners.add(listener);

/** @param {typeof user} next */
function setUser(next) {
  user = next;
  for (const listener of listeners) listener();
}

/** @param {HTMLElement} button */
export function sessionButton(button) {
  const dialog = signInDialog();
  document.body.append(dialog);
  button.addEventListener("click", () => (user === null ? dialog.showModal() : setUser(null)));
  onSession(() => setText(button, user === null ? "Sign in" : `Sign out ${user.name}`));
}

function signInDialog() {
  const name = h("input", { name: "name", autocomplete: "username", required: true });
  const password = h("input", {
    type: "password",
    autocomplete: "current-password",
    required: true,
  });
  const problem = h("p", { class: "problem", role: "alert" });
  const cancel = h("button", { type: "button", click: () => dialog.close() }, "Cancel");
  const send = h("button", { class: "main" }, "Sign in");
  const form = h(
    "form",
    { submit: signIn },
    h("h2", { id: "sign-in" }, "Sign in"),
    h("label", {}, "User", name),
    h("label", {}, "Password", password),
    problem,
    h("div", { class: "actions" }, cancel, send),
  );
  /** @type {HTMLDialogElement} */
  const dialog = h("dialog", { "aria-labelledby": "sign-in" }, form);

  /** @param {Event} event */
  async function signIn(event) {
    event.preventDefault();
    send.disabled = true;
    const result = await authenticate(name.value, password.value);
    send.disabled = false;
    setText(problem, result.problem ?? "");
    if (result.token === undefined) return;
    password.value = "";
    dialog.close();
    setUser({ name: name.value, token: result.token });
  }

  return dialog;
}

const noUsers =
  "Permissions are off: nobody has to sign in, and anyone who can reach this node has full access.";

/**
 * @param {string} name
 * @param {string} password
 * @returns {Promise<{ token?: string, problem?: string }>}
 */
async function authenticate(name, password) {
  try {
    const response = await fetch("v3/auth/authenticate", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ name, password }),
    });
    const { token, message } = await response.json();
    if (response.ok) return { token };
    return { problem: message.endsWith("is not enabled") ? noUsers : message };
  } catch {
    return { problem: "This node is unreachable." };
  }
}
