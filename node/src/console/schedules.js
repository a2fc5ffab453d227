/** The table of schedules, which post recurring jobs. */

import { read } from "./api.js";
import { panel } from "./dom.js";
import { count, formatTime } from "./format.js";
import { liveTable } from "./table.js";

/** @import { Schedule } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/** @type {Columns<Schedule>} */
const columns = {
  Name: ({ name }) => name,
  Schedule: ({ when, timeZone }) => `${when} (${timeZone})`,
  "Next run": ({ nextMs }) => (nextMs === null ? "–" : formatTime(nextMs)),
  "Last job": ({ lastJob }) =>
    lastJob === null ? "–" : { text: lastJob, href: `#jobs/${lastJob}` },
  Runs: ({ runs }) => count(runs),
  Skipped: ({ skipped }) => count(skipped),
};

export function scheduleList() {
  const table = liveTable({ title: "Schedules", columns, getKey: ({ name }) => name });
  const element = panel("Schedules", table.element);
  element.hidden = true;
  return {
    element,
    async load() {
      /** @type {Schedule[]} */
      const schedules = await read("schedules?consistency=local");
      element.hidden = schedules.length === 0;
      table.show(schedules);
    },
  };
}
