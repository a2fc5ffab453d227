/** Metrics about the node's part in the cluster, and about its calls in progress. */

import { findBlockingDisks } from "../consensus/leadership/damagedDisks.ts";
import type { NodeStatus } from "../runtime/api/status.ts";
import { largestOffsetMs } from "../runtime/clock/clusterClock.ts";
import { getClusterTime, listServiceFailures, type NodeState } from "../runtime/nodeState.ts";
import { measureAnchorOverdueMs } from "../runtime/report/anchors.ts";
import { attestedCounts, countMembersOnOtherCode } from "../runtime/report/memberReport.ts";
import { findDiskProblem, getHealth, getNodeStatus, hasLeader } from "../runtime/report/report.ts";
import { readClusterVersion } from "../stateMachine/clusterVersion.ts";
import { readAlarmedMembers } from "../stateMachine/etcd/alarms.ts";
import type { Metrics } from "./metrics.ts";

/** The number of calls of one kind in progress, and the maximum. */
type CallCapacity = { inFlight(): number; allowed(): number };
export type Calls = {
  readonly writes: CallCapacity;
  readonly reads: CallCapacity;
  readonly watching: () => { readonly calls: number; readonly watches: number };
};

export function registerNodeGauges(metrics: Metrics, nodeState: NodeState, calls: Calls): void {
  const { gauge } = metrics;
  const now = () => performance.now();
  const status = (): NodeStatus => getNodeStatus(nodeState, now());
  gauge("etcd_server_has_leader", () => (hasLeader(nodeState, now()) ? 1 : 0));
  gauge("etcd_server_is_leader", () => (status().role === "leader" ? 1 : 0));
  gauge("etcd_server_is_learner", () => (status().role === "pending" ? 1 : 0));
  gauge("etcd_server_proposals_committed_total", () => status().commitIndex);
  gauge("etcd_server_proposals_applied_total", () => status().appliedIndex);
  gauge("etcd_server_proposals_pending", () => nodeState.member?.calls.pending() ?? 0);
  gauge("term", () => status().term);
  gauge("mandate", () => status().mandate);
  gauge("leader_unrecorded_seconds", () => {
    const sinceMs = nodeState.member?.unrecordedSinceMs() ?? null;
    return sinceMs === null ? 0 : Math.max(0, getClusterTime(nodeState) - sinceMs) / 1_000;
  });
  gauge("healthy", () => (getHealth(nodeState, now()).ok ? 1 : 0));
  gauge("disk_healthy", () => (findDiskProblem(nodeState) === null ? 1 : 0));
  gauge("blocking_damaged_disks", () => {
    const replica = nodeState.member?.runner.replica();
    if (replica === undefined) return null;
    return hasLeader(nodeState, now()) ? 0 : findBlockingDisks(replica).length;
  });
  gauge("members", () => status().members);
  gauge("attested_members", () => attestedCounts(nodeState, now())?.attested ?? null);
  gauge("refused_members", () => attestedCounts(nodeState, now())?.refused ?? null);
  gauge("members_on_other_code", () => countMembersOnOtherCode(nodeState, now()));
  gauge("last_index", () => status().lastIndex);
  gauge("anchored_index", () => status().anchor?.index ?? null);
  gauge("anchor_overdue_seconds", () => {
    const replica = nodeState.member?.runner.replica();
    if (replica === undefined) return null;
    const overdueMs = measureAnchorOverdueMs(replica);
    return overdueMs === null ? null : overdueMs / 1_000;
  });
  gauge("chain_age_seconds", () => {
    const { ageMs } = status().chain;
    return ageMs === null ? null : ageMs / 1_000;
  });
  gauge("service_remaining_seconds", () =>
    (status().deadlines ?? []).map(({ cause, subject, remainingMs }) => ({
      labels: { cause, subject },
      value: remainingMs / 1_000,
    })),
  );
  gauge("service_failing", () =>
    listServiceFailures(nodeState).map(({ count, ageMs: _, ...labels }) => ({
      labels,
      value: count,
    })),
  );
  gauge("os_mismatched_apps", () => {
    const { osMismatches = [] } = status();
    return ["different", "unknown"].map((result) => {
      const appIds = osMismatches.flatMap((each) => (each.result === result ? each.appId : []));
      return { labels: { result }, value: new Set(appIds).size };
    });
  });
  gauge("clock_offset_seconds", () => {
    const clock = nodeState.member?.clock.status();
    return clock === undefined ? null : largestOffsetMs(clock) / 1_000;
  });
  gauge("wallet_balance_coins", () => nodeState.chain?.funds.balance() ?? null);
  gauge("wallet_leader_changes", () => nodeState.chain?.funds.affordableLeaderChanges() ?? null);
  gauge("last_backup_timestamp_seconds", () =>
    nodeState.member === null ? null : (status().backup.last?.time ?? 0) / 1_000,
  );
  gauge("last_backup_age_seconds", () => {
    const { last } = status().backup;
    if (last === null || nodeState.member === null) return null;
    return Math.max(0, nodeState.member.clock.nowMs() - last.time) / 1_000;
  });
  gauge("backup_incomplete", () =>
    nodeState.member === null ? null : Number(status().backup.incomplete !== null),
  );
  gauge("backup_pruning_failed", () => Number(nodeState.backupSchedule.pruneFailure !== null));
  registerStoreGauges(metrics, nodeState);
  registerCallGauges(metrics, nodeState, calls);
}

function registerStoreGauges({ gauge }: Metrics, nodeState: NodeState): void {
  const size = () => nodeState.member?.replicated.size() ?? null;
  gauge(
    "raised_alarms",
    () =>
      nodeState.member?.replicated.read(
        (_store, _revisions, lookup) => readAlarmedMembers(lookup).length,
      ) ?? null,
  );
  gauge("etcd_server_quota_backend_bytes", () => size()?.quotaBytes ?? null);
  gauge("etcd_mvcc_db_total_size_in_bytes", () => size()?.totalBytes ?? null);
  gauge("etcd_mvcc_db_total_size_in_use_in_bytes", () => size()?.liveBytes ?? null);
  gauge("etcd_debugging_mvcc_db_total_size_in_bytes", () => size()?.totalBytes ?? null);
  gauge("store_memory_bytes", () => size()?.memory.liveBytes ?? null);
  gauge("store_memory_quota_bytes", () => size()?.memory.quotaBytes ?? null);
  gauge("store_idempotency_bytes", () => size()?.shares.idempotency.liveBytes ?? null);
  gauge("store_idempotency_quota_bytes", () => size()?.shares.idempotency.quotaBytes ?? null);
  gauge(
    "store_anonymous_idempotency_bytes",
    () => size()?.shares.anonymousIdempotency.liveBytes ?? null,
  );
  gauge(
    "store_anonymous_idempotency_quota_bytes",
    () => size()?.shares.anonymousIdempotency.quotaBytes ?? null,
  );
  gauge("store_anonymous_bytes", () => size()?.shares.anonymous.liveBytes ?? null);
  gauge("store_anonymous_quota_bytes", () => size()?.shares.anonymous.quotaBytes ?? null);
  gauge("store_disk_bytes", () => size()?.disk.liveBytes ?? null);
  gauge("store_disk_quota_bytes", () => size()?.disk.quotaBytes ?? null);
  gauge("version", () => nodeState.member?.replicated.read(readClusterVersion) ?? null);
  gauge("store_full", () => (nodeState.member === null ? null : Number(size()?.isFull)));
  gauge("store_files_bytes", () => nodeState.member?.files.usage().bytes ?? null);
  const integrity = () => nodeState.member?.files.integrity();
  gauge("values_unavailable", () => integrity()?.missingValues ?? null);
  gauge("values_awaiting_repair", () => integrity()?.damagedValues ?? null);
  gauge("values_unchecked_bytes", () => integrity()?.uncheckedBytes ?? null);
  gauge("store_check_age_seconds", () => {
    const agoMs = integrity()?.checkedAgoMs;
    return agoMs === undefined ? null : agoMs / 1_000;
  });
  gauge("etcd_debugging_mvcc_keys_total", () => size()?.keyCount ?? null);
}

function registerCallGauges(
  { gauge }: Metrics,
  nodeState: NodeState,
  { writes, reads, watching }: Calls,
): void {
  gauge("etcd_debugging_mvcc_watch_stream_total", () => watching().calls);
  gauge("etcd_debugging_mvcc_watcher_total", () => watching().watches);
  gauge("calls_waiting", () => nodeState.member?.calls.waiting() ?? 0);
  gauge("writes_under_way", writes.inFlight);
  gauge("writes_allowed", writes.allowed);
  gauge("reads_under_way", reads.inFlight);
  gauge("reads_allowed", reads.allowed);
}
