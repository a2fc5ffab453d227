/** The Leases tab: locks, and each lease with its remaining time and its keys. */
import { field, pager } from "./controls.js";
import { h, pairs, panel, setText } from "./dom.js";
import { keyLink, leaseLink, parseLeaseId, requireSignIn } from "./etcd.js";
import { count, duration, pluralize } from "./format.js";
import { createLeaseReader } from "./leaseReader.js";
import { livePage } from "./livePage.js";
import { lockList } from "./locks.js";
import { onSession } from "./session.js";
import { liveTable } from "./table.js";

/** @import { View } from "./dom.js" */
/** @import { Lease } from "./leaseReader.js" */
/** @import { Anchor, Cell, Columns } from "./table.js" */

const keysInRowMax = 3;

/** @type {Columns<Lease>} */
const leaseColumns = {
  Lease: ({ id }) => leaseLink(id),
  "Time left": describeTime,
  Keys: { links: listKeys },
};

/** @returns {View} */
export function leases() {
  const reload = () => page.open();
  const opened = leaseView(reload);
  const locks = lockList(reload);
  const table = liveTable({ title: "Leases", columns: leaseColumns, getKey: ({ id }) => id });
  const pages = pager(reload);
  const none = h("p", { class: "quiet" }, "There are no leases.");
  const search = field({ label: "Lease", hint: "ID in hex", action: "Open", submit: openLease });
  const tools = h("div", { class: "tools" }, search.element);
  const list = panel("Leases", tools, none, table.element, pages.element);
  const content = h("div", { class: "lists", hidden: "" }, opened.element, locks.element, list);
  let reader = createLeaseReader();

  function forget() {
    reader = createLeaseReader();
    locks.forget();
  }

  async function refresh() {
    try {
      await requireSignIn("leases and locks");
      const ids = await reader.list();
      const shown = await Promise.all(pages.select(ids).map(reader.read));
      table.show(shown);
      none.hidden = ids.length > 0;
      tools.hidden = pages.element.hidden;
      await Promise.all([opened.load(reader.read), locks.load(shown, ids.length)]);
      content.hidden = false;
    } catch (error) {
      content.hidden = true;
      throw error;
    }
  }

  onSession(forget);
  const page = livePage({ title: "Leases and locks", parts: [content], refresh });
  return {
    ...page,
    async open(name) {
      forget();
      opened.choose(name);
      await page.open();
      opened.focus();
    },
  };
}

/** @param {string} name */
function openLease(name) {
  if (name.trim() !== "") location.hash = `#leases/${encodeURIComponent(name.trim())}`;
}

/**
 * @param {Lease} lease
 * @returns {Cell}
 */
function describeTime({ time }) {
  if (time === "ended") return { text: "ended" };
  if (time === "denied") return { text: "permission denied" };
  const { leftSeconds, grantedSeconds } = time;
  return {
    text: `${duration(leftSeconds * 1_000)} of ${duration(grantedSeconds * 1_000)}`,
    share: Math.min(100, Math.round((100 * leftSeconds) / grantedSeconds)),
  };
}

/**
 * @param {Lease} lease
 * @returns {Anchor[]}
 */
function listKeys({ id, keys }) {
  if (keys === null) return [{ text: "permission denied" }];
  if (keys.length === 0) return [{ text: "none" }];
  const links = keys.slice(0, keysInRowMax).map(keyLink);
  const more = { ...leaseLink(id), text: `and ${count(keys.length - links.length)} more` };
  return keys.length > links.length ? [...links, more] : links;
}

/**
 * The lease that the URL names: `#leases/ID`.
 *
 * @param {() => unknown} reload
 */
function leaseView(reload) {
  const title = h("h2", { class: "hash", tabindex: "-1" });
  const problem = h("p", { class: "problem" });
  const about = pairs(["Time left", "Keys"]);
  /** @type {Columns<string>} */
  const columns = { Key: keyLink };
  const table = liveTable({ title: "Keys of the lease", columns, getKey: (key) => key });
  const pages = pager(reload);
  const details = h("div", {}, about.element, table.element, pages.element);
  const element = h("section", { class: "opened", hidden: "" }, title, problem, details);
  let name = "";
  return {
    element,
    /** @param {string} chosen */
    choose(chosen) {
      name = chosen;
      element.hidden = true;
      pages.reset();
    },
    focus: () => name !== "" && title.focus(),
    /** @param {(id: string) => Promise<Lease>} read */
    async load(read) {
      const [requested, id] = [name, parseLeaseId(name)];
      const lease = id === null ? null : await read(id);
      if (requested !== name) return;
      element.hidden = name === "";
      details.hidden = lease === null || typeof lease.time === "string";
      setText(title, `Lease ${name}`);
      setText(problem, explainAbsence(lease));
      if (lease === null) return;
      const keys = lease.keys === null ? "permission denied" : pluralize(lease.keys.length, "key");
      about.show([describeTime(lease).text, keys]);
      table.show(pages.select(lease.keys ?? []));
    },
  };
}

/** @param {Lease | null} lease null if the id is invalid */
function explainAbsence(lease) {
  if (lease === null) return "Expected a lease's ID, which has up to 16 hex digits.";
  if (lease.time === "ended") return "This lease has ended, or has never existed.";
  return lease.time === "denied" ? "Permission denied for this user." : "";
}
