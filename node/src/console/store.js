/** The store: keys by prefix and in pages, and beside them the one that is open. */
import { h, setText } from "./dom.js";
import {
  callEtcd,
  encodeText,
  formatBytes,
  fromBase64,
  fromPercent,
  keyRanges,
  toBase64,
  toPercent,
} from "./etcd.js";
import { count, errorMessage, pluralize } from "./format.js";
import { keyView } from "./key.js";
import { onSession } from "./session.js";

/** @import { KeyValue } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */

const pageSize = 50;
const previewMax = 80;

/** @returns {View} */
export function store() {
  const list = keyList();
  const open = keyView({ onChange: list.load });
  const title = h("h1", { class: "plain" }, "Store");
  return {
    element: h("div", {}, title, h("div", { class: "split" }, list.element, open.element)),
    async open(key) {
      void list.load();
      await open.show(key === "" ? null : fromPercent(key));
      // In a narrow window it stands above the list.
      if (key !== "") open.focus();
    },
  };
}

function keyList() {
  const search = field({ label: "Prefix", hint: "All keys", action: "Browse", submit: restart });
  const other = field({ label: "Key", hint: "New or existing", action: "Open", submit: openKey });
  const total = h("p", { class: "quiet", role: "status" });
  const body = h("tbody");
  const back = h("button", { type: "button", click: () => turnPage(-1) }, "Back");
  const next = h("button", { type: "button", click: () => turnPage(1) }, "Next");
  /**
   * Where each page begins, up to the next one.
   *
   * @type {Uint8Array[]}
   */
  let starts = [];
  let at = 0;

  async function load() {
    const prefix = encodeText(search.input.value);
    starts[0] ??= prefix.length === 0 ? Uint8Array.of(0) : prefix;
    const ranges = keyRanges(prefix, starts[at]);
    const { kvs, totalKeys, problem } = await page(ranges);
    body.replaceChildren(...kvs.map(row));
    if (kvs.length > 0) starts[at + 1] = Uint8Array.of(...fromBase64(kvs[kvs.length - 1].key), 0);
    const others =
      ranges.length > 1 ? ", not counting the cluster's own keys under dstack-cluster/" : "";
    const known =
      at === 0
        ? pluralize(totalKeys, "key") + others
        : `${count(totalKeys)} keys from this page on`;
    setText(total, problem ?? known);
    next.disabled = totalKeys <= kvs.length;
    back.disabled = at === 0;
  }

  /** @param {number} by */
  function turnPage(by) {
    at += by;
    return load();
  }

  function restart() {
    starts = [];
    at = 0;
    return load();
  }

  onSession(restart);
  const heads = ["Key", "Value", "Revision"].map((text) => h("th", { scope: "col" }, text));
  const head = h("thead", {}, h("tr", {}, ...heads));
  const table = h("table", { class: "keys", "aria-label": "Keys" }, head, body);
  const tools = h("div", { class: "tools" }, search.element, other.element);
  const turns = h("div", { class: "actions" }, back, next);
  return { element: h("div", {}, tools, total, table, turns), load };
}

/** @param {string} name */
function openKey(name) {
  if (name !== "") location.hash = `#store/${toPercent(encodeText(name))}`;
}

/** @param {{ label: string, hint: string, action: string, submit(value: string): void }} options */
function field({ label, hint, action, submit }) {
  const input = h("input", { type: "search", placeholder: hint, spellcheck: "false" });
  /** @param {Event} event */
  const send = (event) => {
    event.preventDefault();
    submit(input.value);
  };
  const named = h("label", {}, h("span", {}, label), input);
  return { input, element: h("form", { submit: send }, named, h("button", {}, action)) };
}

/**
 * The first keys of these ranges, and how many there are in all.
 *
 * @param {readonly (readonly Uint8Array[])[]} ranges
 * @returns {Promise<{ kvs: KeyValue[], totalKeys: number, problem?: string }>}
 */
async function page(ranges) {
  /** @type {{ kvs: KeyValue[], totalKeys: number }} */
  const found = { kvs: [], totalKeys: 0 };
  try {
    for (const [from, to] of ranges) {
      const limit = pageSize - found.kvs.length;
      // To etcd, zero is no limit.
      const wanted = limit > 0 ? { limit } : { count_only: true };
      const range = { key: toBase64(from), range_end: toBase64(to), ...wanted };
      const { kvs = [], count: totalKeys = "0" } = await fetchRange(range);
      found.kvs.push(...kvs);
      found.totalKeys += Number(totalKeys);
    }
    return found;
  } catch (error) {
    return { kvs: [], totalKeys: 0, problem: errorMessage(error) };
  }
}

/**
 * Without values where they are too large to be read together.
 *
 * @param {object} range
 */
const fetchRange = (range) =>
  callEtcd("kv/range", range).catch(() => callEtcd("kv/range", { ...range, keys_only: true }));

/** @param {KeyValue} keyValue */
function row({ key, value, mod_revision: revision }) {
  const bytes = fromBase64(key);
  const text = formatBytes(fromBase64(value));
  const preview = text.length > previewMax ? `${text.slice(0, previewMax)}…` : text;
  const link = h("a", { href: `#store/${toPercent(bytes)}` }, formatBytes(bytes));
  const cells = [preview, count(Number(revision))].map((shown) => h("td", {}, shown));
  return h("tr", {}, h("th", { scope: "row" }, link), ...cells);
}
