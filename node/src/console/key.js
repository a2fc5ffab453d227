/** One key: its value to edit on what was read, how it came about, and the proof of it. */
import { h, setText } from "./dom.js";
import { ask, bytesOf, fromBase64, percentOf, shownAs, textOf, toBase64 } from "./etcd.js";
import { count, errorMessage } from "./format.js";
import { historyOf, historyTable } from "./history.js";
import { credentials } from "./session.js";

/** @import { KeyValue } from "../../browser/responses.ts" */

/**
 * `onChange`: called once this page has changed a key.
 *
 * @param {{ onChange(): void }} options
 */
export function keyView({ onChange }) {
  const past = historyTable();
  const form = keyForm({
    save: (value) => write({ request_put: { value, ...leaseOf(held) } }),
    remove: () => write({ request_delete_range: {} }),
    async proof() {
      if (key === null) return;
      form.say("Waiting for members to sign…");
      form.say(await saveProof(key));
    },
    reload: () => show(key),
  });
  const element = h("section", { class: "key", "aria-label": "Key" }, form.element, past.element);
  /** @type {Uint8Array | null} */
  let key = null;
  /**
   * The value that was read. It is replaced only if it has not changed; null if there is none.
   *
   * @type {KeyValue | null}
   */
  let held = null;

  /** @param {Uint8Array | null} next */
  async function show(next) {
    key = next;
    element.hidden = key === null;
    if (key === null) return;
    form.say("");
    try {
      const { header, kvs = [] } = await ask("kv/range", { key: toBase64(key) });
      held = kvs[0] ?? null;
      form.present(key, held);
      past.show(held === null ? [] : await historyOf(key, held, Number(header.revision)));
    } catch (error) {
      form.say(errorMessage(error));
    }
  }

  /** @param {Record<string, object>} operation */
  async function write(operation) {
    if (key === null) return;
    try {
      if (await replace(key, held, operation)) {
        await show(key);
        form.say("Written.");
        onChange();
      } else form.say("Not written: it has changed since it was read. Read it again.");
    } catch (error) {
      form.say(errorMessage(error));
    }
  }

  return { element, show, focus: form.focus };
}

/**
 * A put without its lease would keep the key for good.
 *
 * @param {KeyValue | null} held
 */
const leaseOf = (held) => (held?.lease === undefined ? {} : { lease: held.lease });

/**
 * @param {Uint8Array} key
 * @param {KeyValue | null} held
 * @param {Record<string, object>} operation
 * @returns whether the key still held what was read, and so was written
 */
async function replace(key, held, operation) {
  const coded = toBase64(key);
  const [[kind, given]] = Object.entries(operation);
  const revision = held?.mod_revision ?? "0";
  const { succeeded } = await ask("kv/txn", {
    compare: [{ key: coded, target: "MOD", result: "EQUAL", mod_revision: revision }],
    success: [{ [kind]: { key: coded, ...given } }],
  });
  return succeeded === true;
}

/**
 * @param {Uint8Array} key
 * @returns {Promise<string>} the outcome, for the user
 */
export async function saveProof(key) {
  try {
    const response = await fetch(`proof?key=${percentOf(key)}`, { headers: credentials() });
    if (!response.ok) return (await response.json()).detail;
    const url = URL.createObjectURL(await response.blob());
    h("a", { href: url, download: "proof.json" }).click();
    URL.revokeObjectURL(url);
    return "Saved. To check it: dstack-cluster receipt proof.json";
  } catch {
    return "This node does not answer.";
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
  const saving = h("button", { class: "main" }, "Save");
  const removing = button("Delete", remove);
  const others = [removing, button("Download proof", proof), button("Read again", reload)];
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    save(toBase64(bytesOf(value.value)));
  };
  const actions = h("div", { class: "actions" }, saving, ...others);
  return {
    element: h("form", { submit }, title, state, value, actions, statusLine),
    /** @param {string} text */
    say: (text) => setText(statusLine, text),
    focus: () => title.focus(),
    /**
     * @param {Uint8Array} key
     * @param {KeyValue | null} held
     */
    present(key, held) {
      const bytes = fromBase64(held?.value);
      setText(title, shownAs(key));
      setText(state, describe(held, bytes));
      value.value = shownAs(bytes);
      // The field turns every line end into a line feed, and would save that.
      const isEditable = textOf(bytes) !== null && !bytes.includes(carriageReturn);
      value.readOnly = !isEditable;
      saving.disabled = !isEditable;
      removing.disabled = held === null;
    },
  };
}

const carriageReturn = 13;

/**
 * @param {KeyValue | null} held
 * @param {Uint8Array} bytes
 */
function describe(held, bytes) {
  if (held === null) return "It holds nothing yet.";
  const { mod_revision: revision, version, lease } = held;
  const times = version === "1" ? "once" : `${count(Number(version))} times`;
  const parts = [`Revision ${count(Number(revision))}, written ${times}`];
  if (lease !== undefined) parts.push("ends with its lease");
  if (textOf(bytes) === null) parts.push("no text, so it is shown as hex");
  else if (bytes.includes(carriageReturn))
    parts.push("read-only here, as editing would change its line ends");
  return `${parts.join("; ")}.`;
}
