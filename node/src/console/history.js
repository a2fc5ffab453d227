/** A key's earlier values from the store, with time and author as far back as the log is kept. */

import { h, setText } from "./dom.js";
import { callEtcd, formatBytes, fromBase64, toBase64 } from "./etcd.js";
import { count, formatTime } from "./format.js";
import { request } from "./request.js";
import { credentials } from "./session.js";

/** @import { KeyValue, LogEntry } from "../../browser/responses.ts" */

/**
 * @typedef {KeyValue & { from: number, entry: (LogEntry & { author: string | undefined }) | undefined }} Version
 */

/** Longer values are folded, because laying them out takes long. */
const unfoldedLengthMax = 2_000;
const pageSize = 1_000;
const pagesMax = 5;

/**
 * Newest first, back to where the key was created or the store compacted.
 *
 * @param {Uint8Array} key
 * @param {KeyValue} stored the key's current version in the store
 * @param {number} revision the store's revision when it was read
 * @param {number} versionsMax
 * @returns {Promise<Version[]>}
 */
export async function fetchHistory(key, stored, revision, versionsMax) {
  const versions = [stored];
  while (versions.length < versionsMax && versions[versions.length - 1].version !== "1") {
    const before = String(BigInt(versions[versions.length - 1].mod_revision) - 1n);
    const range = { key: toBase64(key), revision: before, serializable: true };
    const { kvs = [] } = await callEtcd("kv/range", range).catch(() => ({ kvs: [] }));
    if (kvs.length === 0) break;
    versions.push(kvs[0]);
  }
  // Each revision uses one log entry, so at least this many entries follow the key's last write.
  const laterEntryCount = revision - Number(stored.mod_revision);
  const { written, from } = await findWrites(formatBytes(key), versions.length, laterEntryCount);
  // The log may hold a newer write than was read.
  const newest = formatBytes(fromBase64(stored.value));
  const first = written.findIndex(({ value }) => value === undefined || value === newest);
  const recent = first < 0 ? [] : written.slice(first);
  return versions.map((version, position) => ({ ...version, from, entry: recent[position] }));
}

/**
 * Entries of the log that put this key, newest first, up to where it was deleted.
 *
 * @param {string} name
 * @param {number} wantedCount
 * @param {number} laterEntryCount the minimum number of log entries after the key's last write
 *
 *
 * @returns `from`: how far back the log was read
 */
async function findWrites(name, wantedCount, laterEntryCount) {
  const written = [];
  let from = (await logPage("limit=1")).lastIndex - laterEntryCount + 1;
  for (let page = 0; page < pagesMax && written.length < wantedCount; page += 1) {
    const entries = await entriesBefore(from);
    if (entries.length === 0) break;
    from = entries[0].index;
    for (const entry of entries.reverse()) {
      const writes = entry.content?.writes ?? [];
      if (writes.some((write) => write.delete === name)) return { written, from };
      const put = writes.find((write) => write.put === name);
      if (put !== undefined)
        written.push({ ...entry, value: put.value, author: entry.content?.author });
    }
  }
  return { written, from };
}

/** @param {number} index */
async function entriesBefore(index) {
  const from = Math.max(1, index - pageSize);
  return index <= 1 ? [] : (await logPage(`from=${from}&limit=${index - from}`)).entries;
}

/**
 * @param {string} range
 * @returns {Promise<{ entries: LogEntry[], lastIndex: number }>}
 */
async function logPage(range) {
  const response = await request(`log?${range}`, { credentials }).catch(() => null);
  return response?.ok ? await response.json() : { entries: [], lastIndex: 0 };
}

export function historyTable() {
  const body = h("tbody");
  const heads = ["Revision", "Written", "By", "Value"].map((name) =>
    h("th", { scope: "col" }, name),
  );
  const head = h("thead", {}, h("tr", {}, ...heads));
  const caption = h("caption");
  const table = h("table", { class: "history" }, caption, head, body);
  const older = h("button", { type: "button" }, "Show older versions");
  const gap = h("p", { class: "quiet" }, "Older versions are compacted, or could not be read.");
  const element = h("div", { hidden: "" }, table, older, gap);
  return {
    element,
    /**
     * @param {readonly Version[]} versions
     * @param {(() => void) | false} showOlder false if no older version can be read
     */
    show(versions, showOlder) {
      const total = Number(versions.at(0)?.version ?? 0);
      const isWhole = versions.length === total;
      element.hidden = total === 0;
      const part = `History: the newest ${count(versions.length)} of ${count(total)} versions`;
      setText(caption, isWhole ? "History" : part);
      older.hidden = isWhole || !showOlder;
      older.onclick = showOlder || null;
      gap.hidden = isWhole || !older.hidden;
      body.replaceChildren(...versions.map(row));
    },
  };
}

/** @param {Version} version */
function row({ mod_revision: revision, value, entry, from }) {
  const text = formatBytes(fromBase64(value));
  const summary = h("summary", {}, `${count(text.length)} characters`);
  const when =
    entry === undefined
      ? `before entry ${count(from)}`
      : `${formatTime(entry.time)}, entry ${count(entry.index)} of term ${entry.term}`;
  return h(
    "tr",
    {},
    h("td", {}, count(Number(revision))),
    h("td", {}, when),
    h("td", {}, entry?.author ?? "–"),
    h("td", {}, text.length > unfoldedLengthMax ? h("details", {}, summary, text) : text),
  );
}
