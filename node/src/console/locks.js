/** The table of locks and elections, each with its holder and the clients that wait. */
import { field, pager } from "./controls.js";
import { h, panel, setText } from "./dom.js";
import { encodeText, formatBytes, fromBase64, keyLink, leaseLink, toBase64 } from "./etcd.js";
import { count, truncate } from "./format.js";
import { findLockName, isHeldLock, readQueue, scanForLocks } from "./lockReader.js";
import { liveTable } from "./table.js";

/** @import { KeyValue } from "../../browser/responses.ts" */
/** @import { Lease } from "./leaseReader.js" */
/** @import { Queue } from "./lockReader.js" */
/** @import { Anchor, Columns } from "./table.js" */

/** @typedef {Awaited<ReturnType<typeof scanForLocks>>} Scan */

const scanIntervalMs = 30_000;

/** @type {Columns<Queue>} */
const lockColumns = {
  Name: ({ name }) => formatBytes(fromBase64(name)),
  Holder: {
    links: ({ first }) =>
      first === null ? [{ text: "permission denied" }] : first.slice(0, 1).map(clientLink),
  },
  Waiting: { links: listWaiting },
};

/** @param {() => unknown} reload */
export function lockList(reload) {
  const table = liveTable({ title: "Locks", columns: lockColumns, getKey: ({ name }) => name });
  const pages = pager(reload);
  const search = field({ label: "Lock", hint: "Prefix of its name", action: "Find", submit: find });
  const tools = h("div", { class: "tools" }, search.element);
  const note = h("p", { class: "quiet" });
  let prefix = "";
  /** @type {{ result: Promise<Scan>, startedMs: number } | null} */
  let scan = null;

  /** @param {string} text */
  function find(text) {
    prefix = text;
    scan = null;
    pages.reset();
    reload();
  }

  function scanIfDue() {
    if (scan === null || performance.now() - scan.startedMs > scanIntervalMs)
      scan = { result: scanForLocks(prefix), startedMs: performance.now() };
    return scan.result.catch((error) => {
      scan = null;
      throw error;
    });
  }

  return {
    element: panel("Locks and elections", tools, note, table.element, pages.element),
    forget() {
      scan = null;
    },
    /**
     * The keys of the leases name all locks. If only some leases have been read, the store is searched too.
     *
     * @param {readonly Lease[]} leases
     * @param {number} leaseCount
     */
    async load(leases, leaseCount) {
      const needsScan = leases.length < leaseCount;
      const found = needsScan ? await scanIfDue() : undefined;
      const names = selectNames(leases, found?.names ?? [], prefix);
      const queues = await Promise.all(pages.select(names).map(readQueue));
      const held = queues.filter(isHeldLock);
      table.show(held);
      tools.hidden = !(needsScan || prefix !== "");
      setText(note, describeScan(found) ?? (held.length === 0 ? "No lock is held." : ""));
    },
  };
}

/**
 * @param {readonly Lease[]} leases
 * @param {readonly string[]} scannedNames
 * @param {string} prefix
 */
function selectNames(leases, scannedNames, prefix) {
  const leaseNames = leases.flatMap(({ id, keys }) =>
    (keys ?? []).flatMap((key) => findLockName({ key, lease: id })),
  );
  const start = atob(toBase64(encodeText(prefix)));
  return [...new Set([...leaseNames, ...scannedNames])]
    .map((name) => atob(name))
    .filter((name) => `${name}/`.startsWith(start))
    .sort()
    .map((name) => btoa(name));
}

/**
 * @param {Scan | undefined} scan
 * @returns null if no lock can have been missed
 */
export function describeScan(scan) {
  if (scan === null)
    return "Locks may be missing, because this user may not read all keys. Enter a prefix that the user may read.";
  if (scan === undefined || scan.scannedKeys === scan.totalKeys) return null;
  return `Locks may be missing, because only ${count(scan.scannedKeys)} of ${count(scan.totalKeys)} keys were searched. Enter a longer prefix.`;
}

/**
 * A client is shown by its lease. A candidate in an election also has a value, which is usually its name.
 *
 * @param {KeyValue} keyValue
 * @returns {Anchor}
 */
function clientLink({ key, lease, value }) {
  const link = lease === undefined ? keyLink(key) : leaseLink(lease);
  if (value === undefined) return link;
  return { ...link, text: `${link.text} (${truncate(formatBytes(fromBase64(value)), 40)})` };
}

/**
 * @param {Queue} queue
 * @returns {Anchor[]}
 */
function listWaiting({ first, length }) {
  if (first === null) return [];
  if (length === 1) return [{ text: "nobody" }];
  const links = first.slice(1).map(clientLink);
  const more = { text: `and ${count(length - first.length)} more` };
  return length > first.length ? [...links, more] : links;
}
