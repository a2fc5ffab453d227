/** Shows this node's benchmark, even if somebody else started it. */

import { change, read } from "./api.js";
import { h, pairs, panel, setText } from "./dom.js";
import { count, errorMessage } from "./format.js";

/** @import { Benchmarks } from "../../browser/responses.ts" */

const pollIntervalMs = 500;

export function benchmark() {
  const start = h("button", { type: "button", class: "main", click: startBenchmark }, "Start");
  const stop = h("button", { type: "button", hidden: "", click: stopBenchmark }, "Stop");
  const bar = h("progress", { hidden: "", "aria-label": "Benchmark" });
  const statusLine = h("p", { role: "status" });
  const results = pairs([
    ...["Writes per second", "Write latency, median", "Write latency, p99"],
    ...["Reads per second", "Read latency, median", "Read latency, p99"],
    "Failed",
  ]);
  results.element.hidden = true;
  const about =
    "This node writes and reads temporary keys for at most five seconds, and then deletes them. Reads are linearizable.";

  async function startBenchmark() {
    start.disabled = true;
    try {
      /** @type {{ id: unknown }} */
      const { id } = await change("POST", "api/v1/benchmark/start");
      setText(statusLine, "Running…");
      results.element.hidden = true;
      for (const part of [bar, stop]) part.hidden = false;
      await follow(id);
    } catch (error) {
      setText(statusLine, errorMessage(error));
    }
    for (const part of [bar, stop]) part.hidden = true;
    start.disabled = false;
  }

  async function stopBenchmark() {
    await change("POST", "api/v1/benchmark/stop").catch((error) =>
      setText(statusLine, errorMessage(error)),
    );
  }

  /**
   * Polls until the benchmark has ended. If it was stopped, its results come a moment later.
   *
   * @param {unknown} id
   */
  async function follow(id) {
    for (let pollsAfterEnd = 0; pollsAfterEnd < 10;) {
      await new Promise((resolve) => setTimeout(resolve, pollIntervalMs));
      /** @type {Benchmarks} */
      const { running, last } = await read("benchmark");
      if (last !== null && last.id === id) return show(last);
      if (running?.id !== id) pollsAfterEnd += 1;
    }
    setText(statusLine, "The benchmark ended without results.");
  }

  /** @param {NonNullable<Benchmarks["last"]>} result */
  function show({ writes, reads }) {
    setText(statusLine, writes.count === 0 ? "No write was acknowledged." : "Done.");
    results.element.hidden = writes.count === 0;
    /** @param {number | null} ms */
    const formatMs = (ms) => (ms === null ? "–" : `${ms.toFixed(1)} ms`);
    /** @param {typeof writes} figures */
    const formatFigures = ({ perSecond, p50Ms, p99Ms }) => [
      count(perSecond),
      formatMs(p50Ms),
      formatMs(p99Ms),
    ];
    results.show([
      ...formatFigures(writes),
      ...formatFigures(reads),
      count(writes.failed + reads.failed),
    ]);
  }

  return {
    element: panel(
      "Benchmark",
      h("p", { class: "quiet" }, about),
      h("div", { class: "actions" }, start, stop),
      bar,
      statusLine,
      results.element,
    ),
  };
}
