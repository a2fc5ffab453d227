/**
 * The signed-in user. The token stays in this page's memory: a reload signs out. And every session ends with a
 * reload, so that no view, pending response or timer keeps anything for the next user.
 *
 * The token is valid at every member. But a member's host chooses its address, and a browser cannot verify a quote. So
 * after a failover to another machine, the page acts as if signed out until the user has accepted that address.
 */

import { confirmDialog } from "./confirmDialog.js";
import { h, setText } from "./dom.js";
import { request } from "./request.js";
import { onSource, sourceOrigin } from "./source.js";

/** @type {{ name: string, token: string, machines: Set<string> } | null} */
let user = null;
/** @type {Set<() => void>} */
const listeners = new Set();

/**
 * Sent with every call that this page makes for its user.
 *
 * @returns {Record<string, string>}
 */
export const credentials = () =>
  user === null || isSuspended() ? {} : { authorization: user.token };

/** Null while nobody is signed in. */
export const userName = () => (user === null || isSuspended() ? null : user.name);

const isSuspended = () => user !== null && !user.machines.has(sourceMachine());

/** The current member's origin without its port. */
function sourceMachine() {
  const { protocol, hostname } = new URL(sourceOrigin());
  return `${protocol}//${hostname === "localhost" ? "127.0.0.1" : hostname}`;
}

/** @type {HTMLDialogElement | null} */
let signInElement = null;

/** Opens the dialog in which the user signs in, or continues the session at another machine. */
export const askToSignIn = () => signInElement?.isConnected && signInElement.showModal();

/**
 * Calls `listener` whenever somebody has signed in, or the session is suspended or continued.
 *
 * @param {() => void} listener
 */
export const onSession = (listener) => listeners.add(listener);

/** @param {{ hasExpired: boolean }} state is kept for the reloaded page */
export function endSession(state) {
  if (user === null) return;
  user = null;
  // The reload may take long, if the node is frozen.
  document.body.replaceChildren();
  // The rest of the address names what the user had opened, such as a key.
  history.replaceState(state, "", location.pathname + location.hash.split("/")[0]);
  location.reload();
}

const checkEveryMs = 3_000;

/** A view with unsaved text cancels this event. */
const hasUnsavedText = () => !dispatchEvent(new Event("beforeunload", { cancelable: true }));

/**
 * Some views send nothing while they are open. A hidden page sends nothing either, so that its token can expire, unless
 * the end of the session would discard unsaved text.
 */
function checkSession() {
  if (userName() === null || (document.hidden && !hasUnsavedText())) return;
  request("v3/auth/status", { method: "POST", body: {}, credentials }).catch(() => undefined);
}

function signOut() {
  const act = async () => endSession({ hasExpired: false });
  if (!hasUnsavedText()) return act();
  const { element, confirm } = confirmDialog();
  document.body.append(element);
  const about = "The store's editor has text that is not saved.";
  return confirm({ title: "Sign out?", about, yes: "Discard and sign out", act });
}

/** @param {typeof user} next */
function setUser(next) {
  user = next;
  for (const listener of listeners) listener();
}

/** @param {HTMLElement} button */
export function sessionButton(button) {
  signInElement = signInDialog();
  document.body.append(signInElement);
  button.addEventListener("click", () => (userName() === null ? askToSignIn() : signOut()));
  setInterval(checkSession, checkEveryMs);
  if (history.state?.hasExpired) askToSignIn();
  history.replaceState(null, "");
  let shownName = userName();
  onSession(() => {
    shownName = userName();
    const action = isSuspended() ? "Continue as" : "Sign out";
    setText(button, user === null ? "Sign in" : `${action} ${user.name}`);
  });
  onSource(() => userName() !== shownName && setUser(user));
}

function signInDialog() {
  const name = h("input", { name: "name", autocomplete: "username", required: true });
  const password = h("input", {
    type: "password",
    autocomplete: "current-password",
    required: true,
  });
  const notice = history.state?.hasExpired ? "The session has ended: sign in again." : null;
  const problem = h("p", { class: "problem", role: "alert" }, notice);
  const cancel = h("button", { type: "button", click: () => dialog.close() }, "Cancel");
  const send = h("button", { class: "main" }, "Sign in");
  const leave = h("button", { type: "button", click: signOut }, "Sign out");
  const destination = h("p", { class: "quiet" });
  const fields = h(
    "fieldset",
    {},
    h("label", {}, "User", name),
    h("label", {}, "Password", password),
  );
  const form = h(
    "form",
    { submit: signIn },
    h("h2", { id: "sign-in" }, "Sign in"),
    destination,
    fields,
    problem,
    h("div", { class: "actions" }, cancel, leave, send),
  );
  /** @type {HTMLDialogElement} */
  const dialog = h("dialog", { "aria-labelledby": "sign-in" }, form);
  let machine = sourceMachine();

  function update() {
    // The user was about to trust another machine than the one that the page talks to now.
    if (machine !== sourceMachine()) dialog.close();
    machine = sourceMachine();
    const { host } = new URL(sourceOrigin());
    const isResuming = isSuspended();
    const question = `The page now talks to ${host}. Continue only if you trust that address with your login.`;
    setText(destination, isResuming ? question : `Your password is sent to ${host}.`);
    setText(send, isResuming ? "Continue" : "Sign in");
    fields.hidden = isResuming;
    fields.disabled = isResuming;
    leave.hidden = !isResuming;
  }

  /** @param {Event} event */
  async function signIn(event) {
    event.preventDefault();
    const machines = new Set([...(user?.machines ?? []), machine]);
    if (user !== null) return finish({ ...user, machines });
    send.disabled = true;
    const result = await authenticate(name.value, password.value);
    send.disabled = false;
    setText(problem, result.problem ?? "");
    if (result.token !== undefined) finish({ name: name.value, token: result.token, machines });
  }

  /** @param {typeof user} next */
  function finish(next) {
    password.value = "";
    dialog.close();
    setUser(next);
  }

  onSource(update);
  onSession(update);
  update();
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
    // This is never repeated, so the password goes only to the address that the dialog named.
    const response = await request("v3/auth/authenticate", {
      method: "POST",
      body: { name, password },
    });
    const { token, message } = await response.json();
    if (response.ok) return { token };
    return { problem: message.endsWith("is not enabled") ? noUsers : message };
  } catch {
    return { problem: "The member did not respond. Try again." };
  }
}
