/** The size and the limit of each owner's private state. Only root gets these figures, and nobody gets the keys. */
import { get } from "./api.js";
import { h, panel, setText } from "./dom.js";
import { arePermissionsOn } from "./etcd.js";
import { bytes, count } from "./format.js";
import { serialize } from "./serialize.js";
import { userName } from "./session.js";
import { nearlyFullShare } from "./storage.js";
import { liveTable } from "./table.js";

/** @import { PrivateOwner } from "../../browser/responses.ts" */
/** @import { Cell, Columns } from "./table.js" */

/** @type {Columns<PrivateOwner>} */
export const privateColumns = {
  Owner: ({ owner }) => owner,
  Keys: ({ groups }) => count(groups.privateKeys?.rowCount ?? 0),
  Size: ({ usedBytes }) => bytes(usedBytes),
  Limit: describeLimit,
};

export function privateState() {
  const title = "Private state";
  const table = liveTable({ title, columns: privateColumns, getKey: ({ owner }) => owner });
  const note = h("p", { class: "quiet" });
  setText(
    note,
    "Only the app or service that owns these keys can read them. Root sees their size, and can limit it.",
  );
  const element = h("div", { class: "lists", hidden: "" }, panel(title, note, table.element));
  const load = serialize(async () => {
    const owners = await fetchOwners().catch(() => []);
    table.show(owners);
    element.hidden = owners.length === 0;
  });
  return { element, load };
}

async function fetchOwners() {
  if (userName() === null && (await arePermissionsOn())) return [];
  /** @type {{ owners: PrivateOwner[] }} */
  const { owners } = await get("@cluster/shares");
  return owners.filter(({ owner, groups }) => owner.startsWith("apps/") || groups.privateKeys);
}

/**
 * @param {PrivateOwner} owner
 * @returns {Cell}
 */
function describeLimit({ usedBytes: used, shareBytes: limit }) {
  if (used >= limit) return { text: `${bytes(limit)}, full`, tone: "bad", share: 100 };
  const share = Math.floor((100 * used) / limit);
  const tone = used / limit >= nearlyFullShare ? "warn" : undefined;
  return { text: `${bytes(limit)}, ${share} % used`, tone, share };
}
