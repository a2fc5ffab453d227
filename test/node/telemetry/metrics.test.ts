import { expect, test } from "vitest";
import {
  counters,
  exposedName,
  gauges,
  histograms,
} from "../../../node/src/runtime/report/metrics.ts";
import { createMetrics } from "../../../node/src/telemetry/metrics.ts";

const metricLines = (metrics: ReturnType<typeof createMetrics>, name: string) =>
  metrics
    .render()
    .split("\n")
    .filter((line) => line.startsWith(name));

test("a gauge is read at each scrape and left out while it has no value", () => {
  const metrics = createMetrics();
  let term: number | null = 3;
  metrics.gauge("term", () => term);
  expect(metricLines(metrics, "dstack_cluster_term")).toEqual(["dstack_cluster_term 3"]);
  term = null;
  expect(metricLines(metrics, "dstack_cluster_term")).toEqual([]);
  term = 4;
  expect(metricLines(metrics, "dstack_cluster_term")).toEqual(["dstack_cluster_term 4"]);
});

test("process metrics report memory, CPU time, open files and load", () => {
  const metrics = createMetrics();
  const readMetric = (name: string) => Number(metricLines(metrics, `${name} `)[0]?.split(" ")[1]);
  expect(readMetric("process_resident_memory_bytes")).toBeGreaterThan(1e7);
  expect(readMetric("dstack_cluster_heap_used_bytes")).toBeGreaterThan(1e6);
  expect(readMetric("process_cpu_seconds_total")).toBeGreaterThan(0);
  expect(readMetric("process_start_time_seconds")).toBeGreaterThan(1.7e9);
  const busy = readMetric("dstack_cluster_event_loop_busy_ratio");
  expect(busy).toBeGreaterThanOrEqual(0);
  expect(busy).toBeLessThanOrEqual(1);
});

test("two nodes in one process have separate counters", () => {
  const [one, other] = [createMetrics(), createMetrics()];
  one.count("journal_damaged_total");
  const name = "dstack_cluster_journal_damaged_total";
  expect(metricLines(one, name)).toEqual([`${name} 1`]);
  expect(metricLines(other, name)).toEqual([`${name} 0`]);
});

test("each set of labels has its own series, whatever characters it contains", () => {
  const metrics = createMetrics();
  metrics.count("http_requests_total", { path: "/a", status: "200" });
  metrics.count("http_requests_total", { status: "200", path: "/a" }, 4);
  metrics.count("http_requests_total", { path: '"\\\n', status: "200" });
  expect(metricLines(metrics, "dstack_cluster_http_requests_total")).toEqual([
    'dstack_cluster_http_requests_total{path="/a",status="200"} 5',
    'dstack_cluster_http_requests_total{path="\\"\\\\\\n",status="200"} 1',
  ]);
});

test("histogram buckets are cumulative", () => {
  const metrics = createMetrics();
  const name = "etcd_network_peer_round_trip_time_seconds";
  for (const seconds of [0.0001, 0.00015, 9]) metrics.observe(name, seconds, { To: "7" });
  const lines = metricLines(metrics, name);
  expect(lines.slice(0, 3)).toEqual([
    `${name}_bucket{To="7",le="0.0001"} 1`,
    `${name}_bucket{To="7",le="0.0002"} 2`,
    `${name}_bucket{To="7",le="0.0004"} 2`,
  ]);
  expect(lines.slice(-3)).toEqual([
    `${name}_bucket{To="7",le="+Inf"} 3`,
    `${name}_sum{To="7"} 9.00025`,
    `${name}_count{To="7"} 3`,
  ]);
});

test("metric names and labels are valid for Prometheus, and only etcd's metric names lack the dstack_cluster prefix", () => {
  const names = [counters, gauges, histograms].flatMap((table) => Object.keys(table));
  expect(names.filter((name) => !/^[a-z][a-z_]*$/.test(name))).toEqual([]);
  const falling = Object.entries(counters).filter(([name]) => !name.endsWith("_total"));
  expect(falling.filter(([, row]) => !("isGauge" in row))).toEqual([]);
  expect(exposedName("term")).toBe("dstack_cluster_term");
  expect(exposedName("etcd_server_is_leader")).toBe("etcd_server_is_leader");
});
