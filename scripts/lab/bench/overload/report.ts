/** Formats the results of the overload benchmark as text. */
import { columns } from "../../../lib/columns.ts";
import type { Latencies } from "../load/openLoop.ts";
import type { OverloadFigures } from "./measure.ts";

export function formatOverload(figures: OverloadFigures): string {
  const { times, capacity, load, status, statusIdle, idleServer, memory } = figures;
  const acknowledged = load.byStatus["200"] ?? 0;
  const answered = Object.values(load.byStatus).reduce((sum, each) => sum + each, 0);
  const rate = (count: number) => `${(count / load.elapsedSeconds).toFixed(0)}/s`;
  const share = (count: number, total: number) => (total === 0 ? "" : percent(count / total));
  return [
    `overload: ${times} times the capacity for ${load.elapsedSeconds} s, over all members`,
    ...columns([
      ["capacity", `${capacity.perSecond.toFixed(0)}/s`, "closed loop"],
      ["offered", rate(load.due), "open loop"],
      ["sent", rate(load.due - load.unsent), "the rest found all connections busy"],
      ["acknowledged", rate(acknowledged), share(acknowledged, answered)],
      ["refused", rate(load.shed), share(load.shed, answered)],
      ["  with Retry-After", rate(load.shedWithRetryAfter), ""],
      ["other responses", String(answered - acknowledged - load.shed), ""],
      ["timed out", String(load.timedOut), ""],
      ["cut off", String(load.cut), ""],
      ["counted", String(figures.counted), `acknowledged: ${acknowledged}`],
      ["terms", status.terms.join(" "), `before: ${statusIdle.terms.join(" ")}`],
    ]),
    "",
    "latency, ms",
    ...columns([
      ["", "p50", "p99", "max", "responses"],
      latencyRow("acknowledged", load.acknowledgedMs),
      latencyRow("refused", load.shedMs),
      [...latencyRow("/status, idle", statusIdle.latencyMs), formatAnswered(statusIdle)],
      [...latencyRow("/status", status.latencyMs), formatAnswered(status)],
      ...status.byUrl.map((each, position) =>
        latencyRow(`  ${memory[position]?.name ?? ""}`, each),
      ),
      [...latencyRow("an idle server", idleServer.latencyMs), formatAnswered(idleServer)],
    ]),
    "",
    "resident memory, MiB",
    ...columns([
      ["member", "idle", "first half", "second half"],
      ...memory.map(({ name, ...row }) => [
        name,
        row.idleMiB.toFixed(0),
        row.firstHalfMiB.toFixed(0),
        row.secondHalfMiB.toFixed(0),
      ]),
    ]),
  ].join("\n");
}

function latencyRow(name: string, { p50, p99, max }: Latencies): string[] {
  const formatMs = (value: number) => (Number.isFinite(value) ? value.toFixed(1) : "-");
  return [name, formatMs(p50), formatMs(p99), formatMs(max)];
}

function formatAnswered({ answered, asked }: { answered: number; asked: number }): string {
  return `${answered} of ${asked}`;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} % of responses`;
}
