/**
 * How fast this node has been lately, for `doctor` and the console: its disk, its links, its clients' writes and its
 * event loop, and when it was voted out although it was running.
 *
 * Everything here expires, so a problem that has ended disappears. A start is slow on any machine, so all
 * measurements are discarded once the start is over.
 */
import type { MemberId } from "../../consensus/state/ids.ts";
import type { MandateStart } from "../contract/mandates.ts";
import type { Observe } from "../ports.ts";
import { toEtcdId } from "./etcdId.ts";
import { createLatencyWindow, type Latency, type LatencyWindow } from "./latencyWindow.ts";

/** Each latency covers the last minute, and is null if nothing was measured in that time. */
export type Timings = {
  /** true while the measurements include the node's start. */
  readonly isStarting: boolean;
  /** Writes to the log, until the disk has synced them. */
  readonly disk: Latency | null;
  /** The writes and transactions of this node's clients, from the request to the response. */
  readonly writes: Latency | null;
  /** By the other member's wallet. */
  readonly roundTrips: Readonly<Record<string, Latency>>;
  /** The delays of the event loop by `stallMsMin` or more, within `stallWindowMs`. */
  readonly stalls: { readonly count: number; readonly totalMs: number; readonly longestMs: number };
  /** When this process was the serving leader and was voted out, within `electionWindowMs`. Oldest first. */
  readonly votedOut: readonly VotedOut[];
};

export type VotedOut = {
  readonly agoMs: number;
  /** The longest stall of the event loop at that time; 0 if there was none. */
  readonly stallMs: number;
};

export type Observation = {
  /** Only needed while the node starts. */
  readonly isHealthy: () => boolean;
  /** The serving leader; null if none is known. */
  readonly leader: Leader | null;
};

type Leader = {
  readonly isSelf: boolean;
  /** This node leads, and has asked for a successor. Its loss then does not count. */
  readonly isResigning?: boolean;
  readonly mandate: number;
  readonly recorded: boolean;
};
type KnownMandate = Pick<MandateStart, "mandate" | "reason">;

export type TimingTracker = {
  /** Takes the same durations as the histograms of the metrics. */
  readonly observe: Observe;
  /** Call this from a timer, every `tickMs`. A late call counts as a stall. */
  tick(observation: Observation): void;
  /** @param mandates newest first */
  report(peers: readonly MemberId[], mandates: readonly KnownMandate[]): Timings;
};

export const tickMs = 100;
export const stallMsMin = 250;
export const stallWindowMs = 5 * 60_000;
export const electionWindowMs = 60 * 60_000;
/** The start is over this long after the node first became healthy. */
export const settleMs = 30_000;
/** A node that a slow disk or link keeps unhealthy must report that too. */
export const startMsMax = 5 * 60_000;
/** A stall that ended this long before the node last led may have caused the election. */
const stallBeforeElectionMs = 5_000;

const writeMethods = new Set(["Put", "DeleteRange", "Txn"]);

type Stall = { readonly endedMs: number; readonly ms: number };
type Led = { readonly atMs: number; readonly mandate: number };
type LostLeadership = Led & { readonly stallMs: number; readonly next: Leader };

export function createTimingTracker(nowMs: () => number): TimingTracker {
  /** By "disk", "writes", or the label of a member. */
  const windows = new Map<string, LatencyWindow>();
  let stalls: readonly Stall[] = [];
  let losses: readonly LostLeadership[] = [];
  let lastLed: Led | null = null;
  let lastTickMs = nowMs();
  /** null once the start is over. */
  let startEndsMs: number | null = lastTickMs + startMsMax;

  function trackStalls(atMs: number): void {
    const ms = Math.round(atMs - lastTickMs - tickMs);
    lastTickMs = atMs;
    stalls = stalls.filter(({ endedMs }) => atMs - endedMs < stallWindowMs);
    if (ms >= stallMsMin) stalls = [...stalls, { endedMs: atMs, ms }];
  }

  function trackLeader(atMs: number, leader: Observation["leader"]): void {
    losses = losses.filter((loss) => atMs - loss.atMs < electionWindowMs);
    if (leader === null) return;
    if (!leader.isSelf && lastLed !== null) {
      const sinceMs = lastLed.atMs - stallBeforeElectionMs;
      const stallMs = findLongestMs(stalls.filter(({ endedMs }) => endedMs >= sinceMs));
      losses = [...losses, { ...lastLed, stallMs, next: leader }];
    }
    lastLed =
      leader.isSelf && leader.isResigning !== true ? { atMs, mandate: leader.mandate } : null;
  }

  function trackStart(atMs: number, isHealthy: () => boolean): void {
    if (startEndsMs === null) return;
    if (isHealthy()) startEndsMs = Math.min(startEndsMs, atMs + settleMs);
    if (atMs < startEndsMs) return;
    startEndsMs = null;
    windows.clear();
    stalls = [];
    losses = [];
  }

  const summarize = (key: string) => windows.get(key)?.summarize() ?? null;

  return {
    observe(name, seconds, labels) {
      const key = findWindowKey(name, labels);
      if (key === undefined) return;
      const window = windows.getOrInsertComputed(key, () => createLatencyWindow(nowMs()));
      window.add(seconds * 1_000);
    },
    tick({ isHealthy, leader }) {
      const atMs = nowMs();
      for (const window of windows.values()) window.advance(atMs);
      trackStalls(atMs);
      trackLeader(atMs, leader);
      trackStart(atMs, isHealthy);
    },
    report: (peers, mandates) => ({
      isStarting: startEndsMs !== null,
      disk: summarize("disk"),
      writes: summarize("writes"),
      roundTrips: Object.fromEntries(
        peers.flatMap((wallet) => {
          const latency = summarize(toEtcdId(wallet).toString(16));
          return latency === null ? [] : [[wallet, latency]];
        }),
      ),
      stalls: {
        count: stalls.length,
        totalMs: stalls.reduce((sum, { ms }) => sum + ms, 0),
        longestMs: findLongestMs(stalls),
      },
      votedOut: losses
        .filter((loss) => wasVotedOut(loss, mandates))
        .map(({ atMs, stallMs }) => ({ agoMs: Math.round(nowMs() - atMs), stallMs })),
    }),
  };
}

function findWindowKey(
  name: Parameters<Observe>[0],
  labels: { readonly To?: string; readonly grpc_method?: string } = {},
): string | undefined {
  switch (name) {
    case "etcd_disk_wal_fsync_duration_seconds":
      return "disk";
    case "etcd_network_peer_round_trip_time_seconds":
      return labels.To;
    case "command_seconds":
      return "writes";
    case "grpc_server_handling_seconds":
      return writeMethods.has(labels.grpc_method ?? "") ? "writes" : undefined;
    default:
      return undefined;
  }
}

const findLongestMs = (stalls: readonly Stall[]): number =>
  Math.max(0, ...stalls.map(({ ms }) => ms));

/** The leader changes only by votes or by a handover, and only votes can elect a leader that the contract lacks. */
function wasVotedOut(
  { mandate, next }: LostLeadership,
  mandates: readonly KnownMandate[],
): boolean {
  const change = mandates
    .filter((known) => known.mandate > mandate && known.mandate <= next.mandate)
    .findLast(({ reason }) => reason === "no-confidence" || reason === "hand-over");
  return change === undefined ? !next.recorded : change.reason === "no-confidence";
}
