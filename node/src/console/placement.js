/** Lets an operator choose the strategy for placing jobs. Each job's history says why its worker was chosen. */

import { change, read } from "./api.js";
import { h, panel, setAttribute, setText } from "./dom.js";
import { errorMessage } from "./format.js";

/** @import { Placement } from "../../browser/responses.ts" */

const meanings = new Map([
  [
    null,
    "Jobs are offered as with spread, but workers may also claim jobs that were not offered to them.",
  ],
  ["spread", "Each job goes to the worker with the most free capacity."],
  ["binpack", "Each job goes to the fullest worker that still has room."],
  ["trust", "Each job goes to the most trusted worker."],
  ["cost", "Each job goes to the cheapest worker."],
  ["pareto", "Whole plans are compared by speed, room, trust and price (NSGA-II)."],
]);

export function placement() {
  const meaning = h("p", { class: "quiet" });
  const problem = h("p", { role: "status" });
  const buttons = [...meanings.keys()].map((strategy) => ({
    strategy,
    element: h("button", { type: "button", click: () => choose(strategy) }, strategy ?? "none"),
  }));
  const group = { class: "choices", role: "group", "aria-label": "Strategy" };
  const choices = h("div", group, ...buttons.map(({ element }) => element));

  /** @param {Placement} placement */
  function show({ jobs: chosen }) {
    for (const { strategy, element } of buttons) {
      setAttribute(element, "aria-pressed", String(strategy === chosen));
    }
    setText(meaning, `${meanings.get(chosen)} A job's history says why its worker was chosen.`);
  }

  /** @param {string | null} strategy */
  async function choose(strategy) {
    try {
      show(await change("PUT", "api/v1/placement", { jobs: strategy }));
      setText(problem, "");
    } catch (error) {
      setText(problem, errorMessage(error));
    }
  }

  return {
    element: panel("Placement", choices, meaning, problem),
    load: async () => show(await read("placement?consistency=local")),
  };
}
