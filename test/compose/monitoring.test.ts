/** Alerts and dashboards: each expression must be valid, and use only metrics that a node exports. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { z } from "zod";
import {
  counters,
  exposedName,
  gauges,
  histograms,
} from "../../node/src/runtime/report/metrics.ts";
import { temporaryFolder } from "../support/folders.ts";

const folder = join(import.meta.dirname, "../../compose/monitoring");
const read = (name: string) => readFileSync(join(folder, name), "utf8");

const rulesSchema = z.object({
  groups: z.array(z.object({ rules: z.array(z.object({ alert: z.string(), expr: z.string() })) })),
});
const dashboardSchema = z.object({
  panels: z.array(z.object({ targets: z.array(z.object({ expr: z.string() })).default([]) })),
});

const alerts = rulesSchema.parse(parse(read("rules.yaml"))).groups.flatMap(({ rules }) => rules);
const queries = dashboardSchema
  .parse(JSON.parse(read("board.json")))
  .panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));

test("every alert and panel queries only metrics that a node exports", () => {
  const printed = new Set([
    ...[...Object.keys(counters), ...Object.keys(gauges)].map(exposedName),
    ...Object.keys(histograms).map((name) => `${exposedName(name)}_bucket`),
  ]);
  const queriedMetrics = [...alerts.map(({ expr }) => expr), ...queries].map((expr) =>
    // Remove label values, which look like metrics. `up` and `ALERTS` are Prometheus's own.
    [...expr.replaceAll(/"[^"]*"/g, "").matchAll(/\b(?:etcd|dstack|process|grpc_server)_\w+/g)],
  );
  expect(queriedMetrics.length).toBeGreaterThan(40);
  expect(queriedMetrics.flat().filter(([name]) => !printed.has(name))).toEqual([]);
});

const hasPromtool = spawnSync("promtool", ["--version"]).status === 0;
// promtool is part of Prometheus, which is not installed on every machine.
const withPromtool = test.skipIf(!hasPromtool);

function promtool(...args: readonly string[]): void {
  const { status, stdout, stderr } = spawnSync("promtool", args, { encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
}

withPromtool("Prometheus takes the configuration, the rules and what the board asks for", () => {
  promtool("check", "config", join(folder, "prometheus.yaml"));
  const file = join(temporaryFolder(), "board.yaml");
  const rules = queries.map((expr, index) => ({
    record: `query_${index}`,
    expr: expr.replaceAll("$__rate_interval", "1m"),
  }));
  writeFileSync(file, stringify({ groups: [{ name: "board", rules }] }));
  promtool("check", "rules", file);
});

withPromtool("alerts fire for what they are about, and not before", () => {
  promtool("test", "rules", join(import.meta.dirname, "rules.yaml"));
  promtool("test", "rules", join(import.meta.dirname, "dailyRules.yaml"));
});
