/** The store's size against its two quotas, and the last backup. */
import { h, setAttribute, tile } from "./dom.js";
import { ago, bytes, count } from "./format.js";

/** @import { Report, Status } from "../../browser/responses.ts" */
/** @import { Panel } from "./dom.js" */

/**
 * @typedef {{ text: string, note: string, tone: "warn" | "bad" | null, share?: number }} Figure `share` is from 0 to 1.
 */

/** The same limit as in the alert StoreNearlyFull. */
export const nearlyFullShare = 0.8;

/** @returns {Panel} */
export function storageTiles() {
  const tiles = ["Store in memory", "Store on disk", "Last backup"].map(figureTile);
  const [memory, disk, backup] = tiles;
  return {
    element: h("dl", { class: "tiles" }, ...tiles.map(({ element }) => element)),
    update({ storage, status, timeMs }, reports) {
      const leaderStatus = reports.get(status.leader?.wallet ?? "")?.status;
      memory.show(describeQuota(storage?.memory));
      disk.show(describeQuota(storage?.disk));
      backup.show(describeBackup(status, timeMs, leaderStatus));
    },
  };
}

/** @param {string} title */
function figureTile(title) {
  const bar = h("dd", { class: "quota", "aria-hidden": "true" });
  const { element, show } = tile(title, bar);
  return {
    element,
    /** @param {Figure} figure */
    show({ text, note, tone, share }) {
      show(text, note);
      setAttribute(element, "data-tone", tone);
      bar.hidden = share === undefined;
      bar.style.setProperty("--share", `${Math.min(1, share ?? 0) * 100}%`);
    },
  };
}

/**
 * @param {NonNullable<Report["storage"]>["memory"] | undefined} usage
 * @returns {Figure}
 */
export function describeQuota(usage) {
  if (usage === undefined) return { text: "–", note: "not reported by this node", tone: null };
  const { usedBytes, quotaBytes } = usage;
  const text = bytes(usedBytes);
  if (quotaBytes === null) return { text, note: "no quota", tone: null };
  const share = usedBytes / quotaBytes;
  const quota = `the quota of ${bytes(quotaBytes)}`;
  if (share > 1) return { text, note: `over ${quota}: puts fail`, tone: "bad", share };
  const tone = share >= nearlyFullShare ? "warn" : null;
  return { text, note: `${Math.floor(share * 100)} % of ${quota}`, tone, share };
}

/**
 * @param {Pick<Status, "backup">} status
 * @param {number} nowMs the cluster time, because the browser's clock may be wrong
 * @param {Pick<Status, "backup">} [leaderStatus] only the member that attempted a backup knows of its failure
 * @returns {Figure}
 */
export function describeBackup({ backup }, nowMs, leaderStatus) {
  const { last, schedule } = backup;
  const failure = backup.failure ?? leaderStatus?.backup.failure ?? null;
  const plan = schedule === null ? "no schedule" : `schedule ${schedule}`;
  const problems = [
    failure && `the last scheduled attempt failed: ${failure}`,
    backup.incomplete && "the newest backup is incomplete",
    backup.pruneFailure,
  ].filter(Boolean);
  const outlook = problems.join("; ") || plan;
  if (last === null) return { text: "No backup yet", note: outlook, tone: "warn" };
  const place = last.location === null ? "downloaded" : `at ${last.location}`;
  return {
    text: ago(nowMs - last.time),
    note: `revision ${count(last.revision)}, ${bytes(last.bytes)}, ${place}; ${outlook}`,
    tone: problems.length === 0 ? null : "warn",
  };
}
