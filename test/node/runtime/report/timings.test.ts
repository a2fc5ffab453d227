import { expect, test } from "vitest";
import { memberId } from "../../../../node/src/consensus/state/ids.ts";
import { toEtcdId } from "../../../../node/src/runtime/report/etcdId.ts";
import { latencyWindowMs } from "../../../../node/src/runtime/report/latencyWindow.ts";
import {
  createTimingTracker,
  electionWindowMs,
  type Observation,
  settleMs,
  stallWindowMs,
  startMsMax,
  type TimingTracker,
  tickMs,
} from "../../../../node/src/runtime/report/timings.ts";

const peer = memberId(`0x${"a2".repeat(20)}`);
const fsync = "etcd_disk_wal_fsync_duration_seconds";
const self = { isSelf: true, mandate: 1, recorded: true };
const other = { isSelf: false, mandate: 2, recorded: true };
const election = { mandate: 2, reason: "no-confidence" } as const;

function createNode() {
  let nowMs = 0;
  const tracker = createTimingTracker(() => nowMs);
  return {
    observe: tracker.observe,
    report: (mandates: Parameters<TimingTracker["report"]>[1] = []) =>
      tracker.report([peer], mandates),
    stall(ms: number) {
      nowMs += ms;
    },
    run(ms: number, leader: Observation["leader"] = other) {
      for (let left = ms; left > 0; left -= tickMs) {
        nowMs += tickMs;
        tracker.tick({ isHealthy: () => leader !== null, leader });
      }
    },
  };
}

function createSettledLeader() {
  const node = createNode();
  node.run(settleMs + tickMs, self);
  return node;
}

test("a slow start is forgotten once the node has been healthy for a while", () => {
  const node = createNode();
  node.stall(9_000);
  node.run(tickMs, self);
  node.run(settleMs - tickMs);
  node.observe(fsync, 2);
  expect(node.report([election])).toMatchObject({ isStarting: true, votedOut: [{}] });
  node.run(tickMs);
  expect(node.report([election])).toMatchObject({
    isStarting: false,
    disk: null,
    stalls: { count: 0 },
    votedOut: [],
  });
});

test("the start of a node that never becomes healthy ends too", () => {
  const node = createNode();
  node.run(startMsMax, null);
  expect(node.report().isStarting).toBe(false);
});

test("latencies cover the last minute, and one outlier does not decide the 99th percentile", () => {
  const node = createSettledLeader();
  const To = toEtcdId(peer).toString(16);
  const call = { grpc_type: "unary", grpc_service: "etcdserverpb.KV" };
  for (const seconds of [0.001, 0.002, 0.002, 0.3, 9]) node.observe(fsync, seconds);
  node.observe("etcd_network_peer_round_trip_time_seconds", 0.4, { To });
  node.observe("command_seconds", 0.005);
  node.observe("grpc_server_handling_seconds", 0.005, { ...call, grpc_method: "Put" });
  node.observe("grpc_server_handling_seconds", 600, { ...call, grpc_method: "Watch" });
  node.run(latencyWindowMs / 2);
  expect(node.report()).toMatchObject({
    disk: { count: 5, medianMs: 2, p99Ms: 300 },
    writes: { count: 2, medianMs: 5 },
    roundTrips: { [peer]: { medianMs: 400 } },
  });
  node.run(latencyWindowMs / 2);
  const { disk, writes, roundTrips } = node.report();
  expect([disk, writes, roundTrips]).toEqual([null, null, {}]);
});

test("stalls are added up until they expire, and short delays do not count", () => {
  const node = createSettledLeader();
  for (const ms of [200, 300, 2_000]) {
    node.stall(ms);
    node.run(tickMs);
  }
  expect(node.report().stalls).toEqual({ count: 2, totalMs: 2_300, longestMs: 2_000 });
  node.run(stallWindowMs);
  expect(node.report().stalls.count).toBe(0);
});

test("a leader that is voted out reports that for an hour, with the stall that preceded it", () => {
  const node = createSettledLeader();
  node.stall(3_000);
  node.run(tickMs, null);
  node.run(tickMs);
  expect(node.report([election]).votedOut).toEqual([{ agoMs: 3_200, stallMs: 3_000 }]);
  node.run(electionWindowMs);
  expect(node.report([election]).votedOut).toEqual([]);
});

test("a handover is not an election, even if an election follows it", () => {
  const node = createSettledLeader();
  node.run(tickMs, { ...other, mandate: 3 });
  const handover = { mandate: 2, reason: "hand-over" } as const;
  expect(node.report([{ ...election, mandate: 3 }, handover]).votedOut).toEqual([]);
  // The contract's events have not been read.
  expect(node.report([]).votedOut).toEqual([]);
});

test("an election counts before the contract has recorded it", () => {
  const node = createSettledLeader();
  node.run(tickMs, { ...other, recorded: false });
  expect(node.report().votedOut).toEqual([{ agoMs: tickMs, stallMs: 0 }]);
});

test("a follower reports no election when another member's leadership ends", () => {
  const node = createNode();
  node.run(settleMs + tickMs, { ...other, mandate: 1 });
  node.run(tickMs);
  expect(node.report([election]).votedOut).toEqual([]);
});
