/**
 * The view of one key: an editor that saves with compare-and-swap, the key's history, and its proof.
 *
 * Each key has its own pane, so no button or late response can reach another key. A pane with unsaved text is kept
 * while other keys are open.
 */
import { fromEditable, hasBidi, toEditable } from "./bidi.js";
import { confirmDialog } from "./confirmDialog.js";
import { h, setAttribute, setText } from "./dom.js";
import {
  callEtcd,
  decodeText,
  encodeText,
  formatBytes,
  formatLeaseId,
  fromBase64,
  isPrivate,
  privateNotice,
  toBase64,
  toPercent,
} from "./etcd.js";
import { count, errorMessage } from "./format.js";
import { fetchHistory, historyTable } from "./history.js";
import { request } from "./request.js";
import { credentials, onSession } from "./session.js";

/** @import { EtcdResponses, KeyValue } from "../../browser/responses.ts" */
/** @import { Confirmation } from "./confirmDialog.js" */

/**
 * `onChange`: called once this page has changed a key.
 *
 * @param {{ onChange(): void }} options
 */
export function keyView({ onChange }) {
  const { element: dialog, confirm } = confirmDialog();
  const element = h("section", { class: "key", "aria-label": "Key" });
  /** @type {Map<string, ReturnType<typeof keyPane>>} */
  const panes = new Map();
  /** @type {ReturnType<typeof keyPane> | null} */
  let current = null;

  /** @param {Uint8Array | null} key */
  async function show(key) {
    for (const [name, pane] of panes) if (!pane.isEdited()) panes.delete(name);
    element.hidden = key === null;
    current = null;
    if (key === null) return;
    current = panes.get(toPercent(key)) ?? keyPane(key, { confirm, onChange });
    panes.set(toPercent(key), current);
    element.replaceChildren(current.element);
    await current.loadOnce();
  }

  const retry = () => current?.loadOnce();
  onSession(retry);
  document.body.append(dialog);
  addEventListener("beforeunload", (event) => {
    // The end of a session empties the page, and nothing may prevent its reload.
    if (element.isConnected && [...panes.values()].some((pane) => pane.isEdited()))
      event.preventDefault();
  });
  return { element, show, retry, focus: () => current?.focus() };
}

const conflictNotice =
  "Nothing was written: the key has changed since it was read. Reload keeps your text, and lists the new value in the history.";

/**
 * @param {Uint8Array} key
 * @param {{ confirm(confirmation: Confirmation): void, onChange(): void }} options
 */
function keyPane(key, { confirm, onChange }) {
  const history = historyTable();
  const form = keyForm(formatBytes(key), {
    save: (value) => write({ request_put: { value, ...keepLease(stored) } }, "Written."),
    remove: () =>
      confirm({
        title: `Delete ${formatBytes(key)}?`,
        about: "The console cannot restore a deleted key.",
        yes: "Delete",
        act: async () => void write({ request_delete_range: {} }, "Deleted."),
      }),
    reload: load,
    async proof() {
      form.showStatus("Waiting for members to sign…");
      form.showStatus(await saveProof(key));
    },
  });
  /**
   * The value that was read. It is replaced only if it has not changed; null if there is none.
   *
   * @type {KeyValue | null}
   */
  let stored = null;
  let isLoaded = false;

  function load() {
    return form.run("Loading…", async () => {
      if (isPrivate(key)) return privateNotice;
      present(await callEtcd("kv/range", { key: toBase64(key) }), !form.isEdited());
      return "";
    });
  }

  /**
   * @param {Record<string, object>} operation
   * @param {string} outcome
   */
  function write(operation, outcome) {
    const sentText = form.text();
    return form.run("Writing…", async () => {
      const range = await replace(key, stored, operation);
      if (range === null) return conflictNotice;
      present(range, form.text() === sentText);
      onChange();
      return form.isEdited() ? "" : outcome;
    });
  }

  /**
   * @param {EtcdResponses["kv/range"]} range
   * @param {boolean} replacesText false keeps unsaved text in the editor
   */
  function present({ header, kvs = [] }, replacesText) {
    stored = kvs.at(0) ?? null;
    isLoaded = true;
    form.present(stored, replacesText);
    void showHistory(Number(header.revision), firstVersionsMax);
  }

  /**
   * @param {number} revision
   * @param {number} versionsMax
   */
  async function showHistory(revision, versionsMax) {
    const newest = stored;
    const versions = newest === null ? [] : await fetchHistory(key, newest, revision, versionsMax);
    const showOlder = () => showHistory(revision, 2 * versionsMax);
    if (newest === stored) history.show(versions, versions.length === versionsMax && showOlder);
  }

  return {
    element: h("div", {}, form.element, history.element),
    loadOnce: () => isLoaded || load(),
    isEdited: form.isEdited,
    focus: form.focus,
  };
}

const firstVersionsMax = 12;

/**
 * A put without the lease would detach it, and the key would never expire.
 *
 * @param {KeyValue | null} stored
 */
const keepLease = (stored) => (stored?.lease === undefined ? {} : { lease: stored.lease });

/**
 * @param {Uint8Array} key
 * @param {KeyValue | null} stored
 * @param {Record<string, object>} operation
 * @returns the key as it is after the write; null if it no longer held what was read, and so was not written
 */
async function replace(key, stored, operation) {
  const encodedKey = toBase64(key);
  const [[kind, fields]] = Object.entries(operation);
  const revision = stored?.mod_revision ?? "0";
  const { header, responses = [] } = await callEtcd("kv/txn", {
    compare: [{ key: encodedKey, target: "MOD", result: "EQUAL", mod_revision: revision }],
    success: [{ [kind]: { key: encodedKey, ...fields } }, { request_range: { key: encodedKey } }],
  });
  const range = responses.at(-1)?.response_range;
  return range === undefined ? null : { ...range, header };
}

/**
 * @param {Uint8Array} key
 * @returns {Promise<string>} the outcome, for the user
 */
export async function saveProof(key) {
  try {
    const response = await request(`proof?key=${toPercent(key)}`, { credentials });
    if (!response.ok) return (await response.json()).detail;
    const url = URL.createObjectURL(await response.blob());
    h("a", { href: url, download: "proof.json" }).click();
    URL.revokeObjectURL(url);
    // The user names a deployed cluster's contract, because the proof is to be checked without trusting this node.
    const { localCluster = '--rpc "$ETH_RPC_URL" --contract "$CONTRACT"' } = document.body.dataset;
    return `Saved. To check it, run this in its folder: npx dstack-cluster receipt proof.json ${localCluster}`;
  } catch (error) {
    return errorMessage(error);
  }
}

/**
 * @param {string} name
 * @param {{ save(value: string): void, remove(): void, proof(): void, reload(): void }} actions
 */
function keyForm(name, { save, remove, proof, reload }) {
  const title = h("h2", { class: "hash", tabindex: "-1" }, name);
  const state = h("p", { class: "quiet" });
  const unsaved = h("p", { class: "waiting" }, "Your text is not saved.");
  const statusLine = h("p", { class: "hash", role: "status" });
  const value = h("textarea", { rows: "8", "aria-label": "Value", spellcheck: "false", input });
  const saveButton = button("Save", () =>
    save(toBase64(encodeText(hasEscapes ? fromEditable(value.value) : value.value))),
  );
  saveButton.className = "main";
  const [deleteButton, discardButton] = [button("Delete", remove), button("Discard", discard)];
  const buttons = [saveButton, discardButton, button("Download proof", proof), deleteButton];
  const reloadButton = button("Reload", reload);
  const editor = [state, value, ...buttons];
  const actions = h("div", { class: "actions" }, ...buttons, reloadButton);
  for (const part of editor) part.hidden = true;
  /** @type {KeyValue | null} */
  let stored = null;
  let hasEscapes = false;
  let isEdited = false;
  let isBusy = false;

  function input() {
    isEdited = true;
    if (!isBusy) setText(statusLine, "");
    updateButtons();
  }

  function updateButtons() {
    setAttribute(saveButton, "aria-disabled", isBusy || !(isEdited || stored === null));
    setAttribute(deleteButton, "aria-disabled", isBusy || stored === null);
    setAttribute(discardButton, "aria-disabled", isBusy || !isEdited);
    setAttribute(reloadButton, "aria-disabled", isBusy);
    unsaved.hidden = !isEdited;
  }

  /** Replaces the editor's text with the stored value. */
  function discard() {
    const bytes = fromBase64(stored?.value);
    const text = formatBytes(bytes);
    hasEscapes = hasBidi(text);
    isEdited = false;
    value.value = hasEscapes ? toEditable(text) : text;
    // A textarea turns carriage returns into line feeds, so saving would change such a value.
    value.readOnly = decodeText(bytes) === null || bytes.includes(carriageReturn);
    updateButtons();
  }

  return {
    element: h("form", {}, title, state, value, actions, unsaved, statusLine),
    /** @param {string} text */
    showStatus: (text) => setText(statusLine, text),
    focus: () => title.focus(),
    text: () => value.value,
    isEdited: () => isEdited,
    /**
     * Runs one request at a time.
     *
     * @param {string} progress
     * @param {() => Promise<string>} task resolves to the outcome, for the user
     */
    async run(progress, task) {
      if (isBusy) return;
      isBusy = true;
      setText(statusLine, progress);
      updateButtons();
      setText(statusLine, await task().catch(errorMessage));
      isBusy = false;
      updateButtons();
    },
    /**
     * @param {KeyValue | null} next
     * @param {boolean} replacesText
     */
    present(next, replacesText) {
      stored = next;
      setText(state, describe(stored));
      for (const part of editor) part.hidden = false;
      if (replacesText) discard();
    },
  };
}

/**
 * A button that `aria-disabled` turns off. With `disabled`, it would lose the focus.
 *
 * @param {string} text
 * @param {() => void} act
 * @returns {HTMLButtonElement}
 */
function button(text, act) {
  const element = h("button", { type: "button" }, text);
  element.addEventListener("click", () => element.ariaDisabled === "true" || act());
  return element;
}

const carriageReturn = 13;

/** @param {KeyValue | null} stored */
function describe(stored) {
  if (stored === null) return "This key does not exist yet.";
  const bytes = fromBase64(stored.value);
  const { mod_revision: revision, version, lease } = stored;
  const times = version === "1" ? "once" : `${count(Number(version))} times`;
  const parts = [`Revision ${count(Number(revision))}, written ${times}`];
  if (lease !== undefined) parts.push(`expires with the lease ${formatLeaseId(lease)}`);
  if (decodeText(bytes) === null) parts.push("not valid UTF-8, so it is shown as hex");
  else if (bytes.includes(carriageReturn))
    parts.push("read-only here, as editing would change its line ends");
  if (hasBidi(decodeText(bytes) ?? ""))
    parts.push(
      "characters that change the direction of text are shown as escapes, and saved as characters",
    );
  return `${parts.join("; ")}.`;
}
