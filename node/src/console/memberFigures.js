/** The table of what each member reports about itself: its version, its disk and its latency. */
import { panel } from "./dom.js";
import { bytes, latency } from "./format.js";
import { liveTable } from "./table.js";

/** @import { Report } from "../../browser/responses.ts" */
/** @import { Panel } from "./dom.js" */

/**
 * `own` is null if the member has sent no report, and undefined until it has been asked.
 *
 * @typedef {{ name: string, wallet: string, own: Report | null | undefined }} Row
 */

const title = "Versions, disks and latency";

/** @type {Record<string, (row: Row) => string>} */
export const memberFigureColumns = {
  Member: ({ name }) => name,
  Version: ({ own }) => describeVersion(own),
  "Free disk space": ({ own }) => describeSpace(own?.storage?.fileSystem),
  "Disk sync": ({ own }) => describeLatency(own?.timings?.disk),
  "Write latency": ({ own }) => describeLatency(own?.timings?.writes),
  "Event loop": ({ own }) => describeStalls(own?.timings?.stalls),
};

/** @returns {Panel} */
export function memberFigures() {
  const table = liveTable({ title, columns: memberFigureColumns, getKey: ({ wallet }) => wallet });
  const element = panel(title, table.element);
  element.classList.add("figures");
  return {
    element,
    update(report, reports) {
      const rows = (report.members ?? []).map(({ name, wallet }) => ({
        name,
        wallet,
        own: wallet === report.status.node.wallet ? report : reports.get(wallet),
      }));
      table.show(rows);
      element.hidden = rows.length === 0;
    },
  };
}

/** @param {Row["own"]} own */
function describeVersion(own) {
  if (own === null) return "no response";
  return own?.status.node.version ?? "…";
}

/** @param {NonNullable<Report["storage"]>["fileSystem"] | undefined} space */
function describeSpace(space) {
  return space == null ? "–" : `${bytes(space.freeBytes)} of ${bytes(space.capacityBytes)}`;
}

/** @param {NonNullable<Report["timings"]>["disk"] | undefined} measured */
function describeLatency(measured) {
  if (measured === undefined) return "–";
  if (measured === null) return "no writes";
  return `${latency(measured.medianMs)}, p99 ${latency(measured.p99Ms)}`;
}

/** @param {NonNullable<Report["timings"]>["stalls"] | undefined} stalls */
function describeStalls(stalls) {
  if (stalls === undefined) return "–";
  if (stalls.count === 0) return "no stalls";
  const longest = latency(stalls.longestMs);
  return stalls.count === 1
    ? `1 stall of ${longest}`
    : `${stalls.count} stalls of up to ${longest}`;
}
