/** The report that the console and `doctor` read from each member. */

import type { RecentRefusals } from "../calls/monitorRefusals.ts";
import type { MandateStart } from "../contract/mandates.ts";
import type { FailingEffects, ServiceFailure } from "../hosting/failures.ts";
import type { ElectionEvent } from "../report/electionLog.ts";
import type { Timings } from "../report/timings.ts";
import type { Health, MemberStatus, NodeStatus, PeerLink } from "./status.ts";

export type LiveReport = {
  /** When the report was made: milliseconds since the Unix epoch, by this node's clock. */
  readonly timeMs: number;
  readonly status: NodeStatus;
  readonly health: Health;
  /** As this node sees them; null if not known yet. */
  readonly members: readonly MemberStatus[] | null;
  /** This node's channels to the other members; null if not known yet. */
  readonly peers: readonly PeerLink[] | null;
  /** The contract's own view, which may differ from what the nodes do; null if it has not been read yet. */
  readonly contract: ContractSummary | null;
  /** The latest known mandates, newest first. */
  readonly mandates: readonly MandateStart[];
  /** This member's latest log lines about elections and members, oldest first. */
  readonly electionEvents: readonly ElectionEvent[];
  /** Commands committed per second, over about the last second; null for the first report. */
  readonly writesPerSecond: number | null;
  /** The committed entries that the hosts could roll back if they all colluded; null if not known yet. */
  readonly unanchored: Unanchored | null;
  /** Delay of the event loop, 99th percentile of the last 15 to 30 s; null if not measured yet. */
  readonly loopDelayMs: number | null;
  /** Clients' calls in flight; null if they are neither limited nor counted. */
  readonly calls: CallsInFlight | null;
  /** The limits on load that have refused a client in the last ten minutes. */
  readonly refusals?: readonly RecentRefusals[];
  /** How fast this node has been lately; null if it is not measured. */
  readonly timings: Timings | null;
  /** null until the member has started. */
  readonly storage: StorageReport | null;
  /** Only the leader reports them. */
  readonly failingEffects?: readonly FailingEffects[];
  readonly serviceFailures: readonly ServiceFailure[];
};

/** The number of calls of one kind in progress on this node, and the maximum. */
export type CallCapacity = { readonly underWay: number; readonly allowed: number };

export type CallsInFlight = { readonly writes: CallCapacity; readonly reads: CallCapacity };

/** `quotaBytes` is null if there is no quota. */
export type QuotaUsage = { readonly usedBytes: number; readonly quotaBytes: number | null };

export type StorageReport = {
  readonly memory: QuotaUsage;
  readonly disk: QuotaUsage;
  /** The file system of the data directory; null if it does not report its size. */
  readonly fileSystem: { readonly freeBytes: number; readonly capacityBytes: number } | null;
};

/** The contract's view, with members given by their slots. */
export type ContractSummary = {
  readonly leader: number | null;
  readonly departing: readonly number[];
  readonly revoked: readonly number[];
  /** Whether the mandate is CONFIRMATIONS blocks deep. */
  readonly confirmed: boolean;
  /** The roles that the contract grants in the store: root to its owner, and others to workloads. */
  readonly grants: readonly { readonly user: string; readonly role: string }[];
};

/** Committed entries after the newest anchor, or all of them if there is none. */
export type Unanchored = {
  readonly entries: number;
  /** The age of the first of these entries; null if it has been compacted out of the log. */
  readonly ageMs: number | null;
};
