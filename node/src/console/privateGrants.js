/** The code that may read each app's private state, or could earlier. Everyone sees this, also without signing in. */
import { get } from "./api.js";
import { h, panel, setText } from "./dom.js";
import { abbreviate, errorMessage } from "./format.js";
import { serialize } from "./serialize.js";
import { liveTable } from "./table.js";

/** @import { PrivateGrants } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/** @typedef {{ appId: string, composeHash: string, standing: string, timeMs: number | null }} Row */

/** @type {Columns<Row>} */
const columns = {
  App: ({ appId }) => appId,
  Compose: ({ composeHash }) => composeHash,
  Grant: ({ standing }) => standing,
  Recorded: ({ timeMs }) => (timeMs === null ? "not yet" : formatDate(timeMs)),
};

export function privateGrants() {
  const title = "Who may read private state";
  const table = liveTable({ title, columns, getKey: (_row, index) => index });
  const note = h("p", { class: "quiet" });
  const element = h(
    "div",
    { class: "lists grants", hidden: "" },
    panel(title, note, table.element),
  );
  const load = serialize(async () => {
    try {
      /** @type {PrivateGrants} */
      const report = await get("@cluster/private/grants");
      table.show(listGrants(report));
      setText(note, describeRecord(report));
    } catch (error) {
      table.show([]);
      setText(note, `The grants cannot be read now: ${errorMessage(error)}`);
    }
    element.hidden = false;
  });
  return { element, load };
}

/**
 * @param {PrivateGrants} report
 * @returns {Row[]} by app, and oldest first
 */
export function listGrants({ contract, present, grants }) {
  const unrecorded = new Set(present);
  const recorded = grants
    .toSorted((a, b) => a.timeMs - b.timeMs)
    .map((grant) => {
      if (grant.contract !== contract)
        return { ...grant, standing: `under ${abbreviate(grant.contract)}` };
      const isPresent = unrecorded.delete(`${grant.appId}/${grant.composeHash}`);
      return { ...grant, standing: isPresent ? "present" : "removed" };
    });
  const others = [...unrecorded].map((user) => {
    const [appId = "", composeHash = ""] = user.split("/");
    return { appId, composeHash, standing: "present", timeMs: null };
  });
  return [...recorded, ...others].sort((a, b) => a.appId.localeCompare(b.appId));
}

/** @param {PrivateGrants} report */
export function describeRecord({ isKept, upgrade, isRestored, present, grants }) {
  const sentences = [
    present.length + grants.length === 0 && "No app is listed.",
    isKept
      ? 'The members record each grant of the role "private" before they honour it. A cold start can roll that record back.'
      : "Removed grants are missing, because not all members run a release that records them.",
    upgrade !== null &&
      `The record began with an upgrade on ${formatDate(upgrade.timeMs)}, so earlier grants may be missing.`,
    isRestored &&
      "Private state came from a backup, so grants of the earlier cluster may be missing.",
    'The command "verify" also searches the chain.',
  ];
  return sentences.filter((sentence) => sentence !== false).join(" ");
}

/** @param {number} timeMs */
function formatDate(timeMs) {
  return new Date(timeMs).toISOString().slice(0, 10);
}
