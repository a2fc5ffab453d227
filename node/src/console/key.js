/** The view of one key: an editor that saves with compare-and-swap, the key's history, and its proof. */
import { fromEditable, hasBidi, toEditable } from "./bidi.js";
import { h, setText } from "./dom.js";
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

/** @import { KeyValue } from "../../browser/responses.ts" */

/**
 * `onChange`: called once this page has changed a key.
 *
 * @param {{ onChange(): void }} options
 */
export function keyView({ onChange }) {
  const history = historyTable();
  const form = keyForm({
    save: (value) => write({ request_put: { value, ...keepLease(stored) } }),
    remove: () => write({ request_delete_range: {} }),
    async proof() {
      if (key === null) return;
      form.showStatus("Waiting for members to sign…");
      form.showStatus(await saveProof(key));
    },
    reload: () => show(key),
  });
  const element = h(
    "section",
    { class: "key", "aria-label": "Key" },
    form.element,
    history.element,
  );
  /** @type {Uint8Array | null} */
  let key = null;
  /**
   * The value that was read. It is replaced only if it has not changed; null if there is none.
   *
   * @type {KeyValue | null}
   */
  let stored = null;
  let isUnreadable = false;
  let readCount = 0;

  /** @param {Uint8Array | null} next */
  async function show(next) {
    readCount += 1;
    const thisRead = readCount;
    // A slow response must not replace the key that was opened after it.
    const isOutdated = () => thisRead !== readCount;
    key = next;
    element.hidden = key === null;
    if (key === null) return;
    form.showStatus("");
    isUnreadable = false;
    try {
      if (isPrivate(key)) throw new Error(privateNotice);
      const { header, kvs = [] } = await callEtcd("kv/range", { key: toBase64(key) });
      if (isOutdated()) return;
      stored = kvs[0] ?? null;
      form.present(key, stored);
      const versions = stored && (await fetchHistory(key, stored, Number(header.revision)));
      if (!isOutdated()) history.show(versions ?? []);
    } catch (error) {
      if (isOutdated()) return;
      // Otherwise the form would still show the previous key, while its buttons act on this one.
      isUnreadable = true;
      form.presentUnreadable(key);
      history.show([]);
      form.showStatus(errorMessage(error));
    }
  }

  /** @param {Record<string, object>} operation */
  async function write(operation) {
    if (key === null) return;
    try {
      if (await replace(key, stored, operation)) {
        await show(key);
        form.showStatus("Written.");
        onChange();
      } else form.showStatus("Not saved: the key has changed since it was read. Reload it.");
    } catch (error) {
      form.showStatus(errorMessage(error));
    }
  }

  const retry = () => isUnreadable && show(key);
  onSession(retry);
  return { element, show, retry, focus: form.focus };
}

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
 * @returns whether the key still held what was read, and so was written
 */
async function replace(key, stored, operation) {
  const encodedKey = toBase64(key);
  const [[kind, fields]] = Object.entries(operation);
  const revision = stored?.mod_revision ?? "0";
  const { succeeded } = await callEtcd("kv/txn", {
    compare: [{ key: encodedKey, target: "MOD", result: "EQUAL", mod_revision: revision }],
    success: [{ [kind]: { key: encodedKey, ...fields } }],
  });
  return succeeded === true;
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
    return "Saved. To check it: dstack-cluster receipt proof.json";
  } catch (error) {
    return errorMessage(error);
  }
}

/** @param {{ save(value: string): void, remove(): void, proof(): void, reload(): void }} actions */
function keyForm({ save, remove, proof, reload }) {
  const title = h("h2", { class: "hash", tabindex: "-1" });
  const state = h("p", { class: "quiet" });
  const statusLine = h("p", { role: "status" });
  const value = h("textarea", { rows: "8", "aria-label": "Value", spellcheck: "false" });
  /**
   * @param {string} text
   * @param {() => void} click
   */
  const button = (text, click) => h("button", { type: "button", click }, text);
  const saveButton = h("button", { class: "main" }, "Save");
  const deleteButton = button("Delete", remove);
  const proofButton = button("Download proof", proof);
  const otherButtons = [deleteButton, proofButton, button("Reload", reload)];
  let hasEscapes = false;
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    save(toBase64(encodeText(hasEscapes ? fromEditable(value.value) : value.value)));
  };
  const actions = h("div", { class: "actions" }, saveButton, ...otherButtons);
  const editor = [state, value, saveButton, deleteButton, proofButton];
  return {
    element: h("form", { submit }, title, state, value, actions, statusLine),
    /** @param {string} text */
    showStatus: (text) => setText(statusLine, text),
    focus: () => title.focus(),
    /** @param {Uint8Array} key */
    presentUnreadable(key) {
      setText(title, formatBytes(key));
      for (const part of editor) part.hidden = true;
    },
    /**
     * @param {Uint8Array} key
     * @param {KeyValue | null} stored
     */
    present(key, stored) {
      const bytes = fromBase64(stored?.value);
      for (const part of editor) part.hidden = false;
      setText(title, formatBytes(key));
      setText(state, describe(stored, bytes));
      const text = formatBytes(bytes);
      hasEscapes = hasBidi(text);
      value.value = hasEscapes ? toEditable(text) : text;
      // A textarea turns carriage returns into line feeds, so saving would change such a value.
      const isEditable = decodeText(bytes) !== null && !bytes.includes(carriageReturn);
      value.readOnly = !isEditable;
      saveButton.disabled = !isEditable;
      deleteButton.disabled = stored === null;
    },
  };
}

const carriageReturn = 13;

/**
 * @param {KeyValue | null} stored
 * @param {Uint8Array} bytes
 */
function describe(stored, bytes) {
  if (stored === null) return "This key does not exist yet.";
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
