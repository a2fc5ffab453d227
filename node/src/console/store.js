/** The Store tab: a paged list of keys by prefix, and beside it the open key. */
import { field } from "./controls.js";
import { h, setText } from "./dom.js";
import {
  callEtcd,
  encodeText,
  formatBytes,
  fromBase64,
  fromPercent,
  isPrivate,
  keyLink,
  keyRanges,
  leaseLink,
  privateNotice,
  toBase64,
  toPercent,
} from "./etcd.js";
import { count, errorMessage, pluralize, truncate } from "./format.js";
import { keyView } from "./key.js";
import { privateGrants } from "./privateGrants.js";
import { privateState } from "./privateState.js";
import { serialize } from "./serialize.js";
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
  const owners = privateState();
  const grants = privateGrants();
  // The open key comes before the list, so that the keyboard reaches the search fields from it in a few steps.
  const split = h("div", { class: "split" }, open.element, list.element);
  const element = h("div", {}, title, list.tools, split, owners.element, grants.element);
  onSession(owners.load);
  let lastLeadership = "";

  function loadLists() {
    for (const part of [list, owners, grants]) void part.load();
  }

  return {
    element,
    // This tab does not poll, so it reads again after a failover. A value that the user is editing stays.
    update({ status, health }) {
      const leadership = `${status.node.bootKey} ${status.term} ${health.ok}`;
      const hasChanged = lastLeadership !== "" && leadership !== lastLeadership;
      lastLeadership = leadership;
      if (!hasChanged || !health.ok || element.hidden) return;
      loadLists();
      void open.retry();
    },
    open(key) {
      loadLists();
      void open.show(key === "" ? null : fromPercent(key));
      // In a narrow window the open key is shown above the list.
      open.focus();
    },
  };
}

function keyList() {
  const search = field({ label: "Prefix", hint: "All keys", action: "Browse", submit: browse });
  const keyField = field({
    label: "Key",
    hint: "New or existing",
    action: "Open",
    submit: openKey,
  });
  const total = h("p", { class: "quiet", role: "status" });
  const body = h("tbody");
  const back = h("button", { type: "button", click: () => turnPage(-1) }, "Back");
  const next = h("button", { type: "button", click: () => turnPage(1) }, "Next");
  /**
   * The start key of each page so far, including the next page.
   *
   * @type {Uint8Array[]}
   */
  let pageStarts = [];
  let pageIndex = 0;
  /** The prefix that was submitted. The search field may hold another one by now. */
  let browsedPrefix = "";

  const load = serialize(showPage);

  async function showPage() {
    // The user may turn the page, or search again, before the response arrives.
    const [starts, index] = [pageStarts, pageIndex];
    const prefix = encodeText(browsedPrefix);
    starts[0] ??= prefix.length === 0 ? Uint8Array.of(0) : prefix;
    const ranges = keyRanges(prefix, starts[index]);
    const { kvs, totalKeys, problem } = isPrivate(prefix)
      ? { kvs: [], totalKeys: 0, problem: privateNotice }
      : await page(ranges);
    body.replaceChildren(...kvs.map(row));
    if (kvs.length > 0)
      starts[index + 1] = Uint8Array.of(...fromBase64(kvs[kvs.length - 1].key), 0);
    const exclusionNote =
      ranges.length > 1 ? ", not counting the cluster's own keys under dstack-cluster/" : "";
    const countText =
      index === 0
        ? pluralize(totalKeys, "key") + exclusionNote
        : `${count(totalKeys)} keys from this page on`;
    setText(total, problem ?? countText);
    next.disabled = totalKeys <= kvs.length;
    back.disabled = index === 0;
  }

  /** @param {number} by */
  function turnPage(by) {
    if (pageStarts[pageIndex + by] !== undefined) pageIndex += by;
    return load();
  }

  /** @param {string} prefix */
  function browse(prefix) {
    browsedPrefix = prefix;
    pageStarts = [];
    pageIndex = 0;
    return load();
  }

  onSession(() => browse(browsedPrefix));
  const heads = ["Key", "Value", "Revision"].map((text) => h("th", { scope: "col" }, text));
  const head = h("thead", {}, h("tr", {}, ...heads));
  const table = h("table", { class: "keys", "aria-label": "Keys" }, head, body);
  const tools = h("div", { class: "tools" }, search.element, keyField.element);
  const pagination = h("div", { class: "actions" }, back, next);
  return { element: h("div", {}, total, table, pagination), tools, load };
}

/** @param {string} name */
function openKey(name) {
  if (name !== "") location.hash = `#store/${toPercent(encodeText(name))}`;
}

/**
 * The first keys of these ranges, and how many there are in all.
 *
 * @param {readonly (readonly Uint8Array[])[]} ranges
 * @returns {Promise<{ kvs: KeyValue[], totalKeys: number, problem?: string }>}
 */
async function page(ranges) {
  /** @type {{ kvs: KeyValue[], totalKeys: number }} */
  const result = { kvs: [], totalKeys: 0 };
  try {
    for (const [from, to] of ranges) {
      const limit = pageSize - result.kvs.length;
      // In etcd, a limit of 0 means unlimited.
      const wanted = limit > 0 ? { limit } : { count_only: true };
      const range = { key: toBase64(from), range_end: toBase64(to), ...wanted };
      const { kvs = [], count: totalKeys = "0" } = await fetchRange(range);
      result.kvs.push(...kvs);
      result.totalKeys += Number(totalKeys);
    }
    return result;
  } catch (error) {
    return { kvs: [], totalKeys: 0, problem: errorMessage(error) };
  }
}

/**
 * Falls back to keys without values if the values are too large for one response.
 *
 * @param {object} range
 */
const fetchRange = (range) =>
  callEtcd("kv/range", range).catch(() => callEtcd("kv/range", { ...range, keys_only: true }));

/** @param {KeyValue} keyValue */
function row({ key, value, mod_revision: revision, lease }) {
  const preview = truncate(formatBytes(fromBase64(value)), previewMax);
  const { text, href } = keyLink(key);
  const link = h("a", { href }, text);
  const mark =
    lease === undefined ? null : h("a", { class: "leased", href: leaseLink(lease).href }, "leased");
  const cells = [preview, count(Number(revision))].map((content) => h("td", {}, content));
  return h("tr", {}, h("th", { scope: "row" }, link, mark), ...cells);
}
