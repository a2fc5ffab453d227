import { expect, test } from "vitest";
import { bootKey } from "../../../node/src/consensus/state/ids.ts";
import { newNodeState } from "../../../node/src/runtime/nodeState.ts";
import { registerNodeGauges } from "../../../node/src/telemetry/gauges.ts";
import { createMetrics } from "../../../node/src/telemetry/metrics.ts";

test("a node that waits for the guest agent reports that it is not the leader and is unhealthy", () => {
  const nodeState = newNodeState({
    attestationRoot: "other",
    bootKey: bootKey("22".repeat(32)),
    endpoint: "http://127.0.0.1:8081",
    version: "0.1.0",
    startedMs: performance.now() - 2_000,
  });
  const metrics = createMetrics();
  const room = { inFlight: () => 3, allowed: () => 64 };
  registerNodeGauges(metrics, nodeState, {
    writes: room,
    reads: { ...room, inFlight: () => 5 },
    watching: () => ({ calls: 1, watches: 2 }),
  });
  const text = metrics.render();
  expect(text).toContain("\ndstack_cluster_healthy 0\n");
  expect(text).toContain("\netcd_server_is_leader 0\n");
  expect(text).toContain("\netcd_server_has_leader 0\n");
  expect(text).toContain("\netcd_debugging_mvcc_watcher_total 2\n");
  expect(text).toContain("\ndstack_cluster_calls_waiting 0\n");
  expect(text).toContain("\ndstack_cluster_writes_under_way 3\n");
  expect(text).toContain("\ndstack_cluster_writes_allowed 64\n");
  expect(text).toContain("\ndstack_cluster_reads_under_way 5\n");
  // Unknown values are left out, because a zero would look like a loss.
  for (const unknown of [
    "chain_age_seconds",
    "last_index",
    "mandate",
    "members",
    "last_backup_timestamp_seconds",
    "last_backup_age_seconds",
    "backup_incomplete",
  ]) {
    expect(text).not.toMatch(new RegExp(`\ndstack_cluster_${unknown} \\d`));
  }
  expect(text).not.toMatch(/\netcd_server_proposals_committed_total \d/);
});
