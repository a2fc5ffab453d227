/** A node's API for clients. The HTTP adapter serves it; tests call it directly. */

import type { SignedCheckpoint } from "../consensus/checkpoints/checkpoint.ts";
import type { Election } from "../consensus/message.ts";
import type { BootKey, MemberId, Term } from "../consensus/state/ids.ts";
import type { AnyService } from "../framework/anyService.ts";
import type { ReadPoint } from "../framework/service.ts";
import type { LastBackup } from "../stateMachine/backup/lastBackup.ts";
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import type { Usage } from "../stateMachine/quota.ts";
import type { Request } from "../stateMachine/request.ts";
import type { Shares } from "../stateMachine/shares.ts";
import type { Bytes, Interval } from "../store/bytes.ts";
import type { Listing } from "../store/snapshot.ts";
import type { Moment, Store } from "../store/store.ts";
import type { SpaceName } from "../store/writes.ts";
import type { AdmitAnchoredCall } from "./anchoring/types.ts";
import type { BootProof, GracePeriods, VerifyWorkload } from "./attestation.ts";
import type { RecentRefusals } from "./calls/monitorRefusals.ts";
import type { ClockStatus } from "./clock/clusterClock.ts";
import type { MandateStart } from "./contract/mandates.ts";
import type { EffectsReport } from "./hosting/effectsReport.ts";
import type { FailingEffects, ServiceFailure } from "./hosting/failures.ts";
import type { AtMember } from "./hosting/memberServices.ts";
import type { PeerTraffic, Transaction } from "./ports.ts";
import type { SignedStateProof } from "./proofs/proof.ts";
import type { Receipt } from "./proofs/receipt.ts";
import type { ChannelsHealth } from "./report/channelsHealth.ts";
import type { Deadline } from "./report/deadlines.ts";
import type { DependencyStatus, Outage } from "./report/dependencies.ts";
import type { ElectionEvent } from "./report/electionLog.ts";
import type { FilesHealth } from "./report/filesHealth.ts";
import type { OsMismatch } from "./report/osMismatch.ts";
import type { Timings } from "./report/timings.ts";

/**
 * "uncommitted" includes all entries that this node holds, even entries that may never be committed. After a quorum has
 * lost its disks, this is the best data still available.
 */
export type Consistency = "linearizable" | "local" | "uncommitted";

export type Role = "leader" | "follower" | "recovering" | "pending" | "unregistered";

/** null means not known yet, unless stated otherwise. */
export type NodeStatus = {
  readonly node: {
    /** The name of its token, such as "node2". null while the contract does not list this node. */
    readonly name: string | null;
    /** Decimal. null while the contract does not list this node. */
    readonly tokenId: string | null;
    readonly slot: number | null;
    /** null until the guest agent has responded. */
    readonly wallet: MemberId | null;
    readonly instanceId: string | null;
    /** The app epoch of the wallet. It is absent until the contract has been read. */
    readonly appEpoch?: number;
    readonly bootKey: BootKey;
    /** Also null until the guest agent has responded, if the endpoint contains one of the node's ids. */
    readonly endpoint: string | null;
    readonly version: string;
  };
  readonly role: Role;
  /** The term of the serving leader, or else the newest term that this node has promised; 0 if there is none. */
  readonly term: number | null;
  /** The contract's mandate, as this node reads it; 0 if there is none yet. */
  readonly mandate: number | null;
  /** The serving leader. `mandate` is the one in which it leads. */
  readonly leader: {
    readonly name: string;
    readonly slot: number;
    readonly wallet: MemberId;
    readonly endpoint: string;
    readonly mandate: number;
    /** false while the leader serves on the members' votes alone, and the contract does not name it yet. */
    readonly recorded: boolean;
  } | null;
  /** Present while the contract has not recorded the leader. */
  readonly unrecorded?: Unrecorded;
  /** Present while this node's log shows members as suspended. */
  readonly suspended?: readonly SuspendedMember[];
  /** Present at a leader that commits writes on its own machine alone, although the cluster has another. */
  readonly writesOnOneMachine?: true;
  /** The contract's newest recovery, with the revision and the time of its backup. */
  readonly recovery?: {
    readonly number: number;
    /** Whether this member has the recovered state. Until then it serves no client. */
    readonly isComplete: boolean;
    readonly revision: number;
    readonly backupTimeMs: number;
  };
  readonly members: number | null;
  readonly quorum: number | null;
  readonly lastIndex: number | null;
  /**
   * Known only once this boot has rejoined: a previous boot may have known of more committed entries than are on the
   * disk.
   */
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  /**
   * How many entries this node lacks, compared with the highest commit index that other members last reported; null if
   * no member has reported.
   */
  readonly lagEntries: number | null;
  /** The newest checkpoint that a quorum signed, as far as this node knows. */
  readonly checkpoint: { readonly index: number; readonly beginning: string } | null;
  /** The newest checkpoint in the contract. */
  readonly anchor: { readonly index: number } | null;
  readonly chain: {
    readonly id: number | null;
    readonly contract: string | null;
    readonly block: number | null;
    readonly ageMs: number | null;
    /** Set while the node runs on the view that it had stored, because it has not reached the chain since it started. */
    readonly stored?: true;
    /** RPC endpoints, such as "rpc 2 (host:port)", that differed from a quorum at the last read. */
    readonly disagreeing: readonly string[];
    /** `CHAIN_GRACE_MS`; absent until the member has started. */
    readonly graceMs?: number;
    /** Why the last read failed, if it did. */
    readonly problem?: string;
  };
  /**
   * The root certificate that this node checks quotes against. With any root other than Intel's, quotes are simulated.
   */
  readonly attestationRoot: "intel" | "other" | null;
  readonly backup: {
    /** The last complete backup. */
    readonly last: LastBackup | null;
    /** The newest backup, if it is incomplete. */
    readonly incomplete: LastBackup | null;
    /** What this member could not delete after the last scheduled backup; null if nothing. */
    readonly pruneFailure: string | null;
    /** The cron expression of scheduled backups; null if there are none. */
    readonly schedule: string | null;
    /** Why this member's last scheduled attempt failed; null if it did not. */
    readonly failure: string | null;
  };
  readonly uptimeMs: number;
  /** The external dependencies that are unreachable, if there are any. */
  readonly away?: readonly Outage[];
  /** The grace periods that are running out, if there are any. */
  readonly deadlines?: readonly Deadline[];
  /** The apps whose measured OS matched no member's at a sign-in here in the last hour, if there are any. */
  readonly osMismatches?: readonly OsMismatch[];
  /** The variables for which the store has a value of its own; absent until the node has rejoined. */
  readonly overridden?: readonly string[];
  /** The number of values that this disk lacks and that no member has supplied, if there are any. */
  readonly missingValues?: number;
  /** The reason why the node waits, if it does. */
  readonly waitingFor?: string;
  /** Why this node's transactions fail or wait, or soon will for lack of funds. */
  readonly transactions?: string;
  /** Why the other members would not accept this boot's proof, if so. */
  readonly attestation?: string;
};

export type Unrecorded = {
  /** In ISO 8601, by this node's clock. */
  readonly since: string;
  readonly reason: string;
  /** The certificates that lead from the contract's mandate to the leader's, oldest first. */
  readonly elections: readonly Election[];
};

export type MemberStatus = {
  /** The name of its token, such as "node2"; "token-2" if the token has no usable name. */
  readonly name: string;
  readonly slot: number;
  readonly tokenId: string;
  readonly wallet: MemberId;
  readonly instanceId: string;
  readonly endpoint: string;
  /** The boot that currently represents the member. It is taken from the log if the log names one. */
  readonly bootKey: BootKey;
  /** null if the member has not reported a role yet. */
  readonly role: Role | null;
  /** null if this node has not heard from the member since it started. */
  readonly lastHeardMs: number | null;
  readonly lagEntries: number | null;
  /** This node's own verdict on that boot. "unverified" means that it never presented a proof here. */
  readonly attestation: "verified" | "refused" | "unverified" | "self";
  /** The reasons for the verdict, if there is one. */
  readonly attested?: Attested | { readonly reason: string; readonly agoMs: number };
};

/** From the verified quote. Hex is lower-case without 0x, 32 bytes each. */
export type Attested = {
  readonly composeHash: string;
  /** null if the machine did not measure it. */
  readonly osImageHash: string | null;
  /** SHA-256 of the platform's PPID. */
  readonly deviceId: string;
  /** Intel's status for the platform's security updates. */
  readonly tcbStatus: string;
  /** Time since it was last verified. */
  readonly agoMs: number;
};

/** The state of this node's channel to another member. See `PeerTraffic`. */
export type PeerLink = Pick<MemberStatus, "name" | "wallet"> &
  Pick<PeerTraffic, "connected" | "roundTripMs" | "lastHeardMs">;
export type PeerStatus = Pick<MemberStatus, "name" | "slot" | "wallet" | "endpoint"> & PeerTraffic;

export type LogRecord = {
  readonly index: number;
  readonly term: number;
  /** Milliseconds since the Unix epoch, by the leader's clock. */
  readonly time: number;
  readonly kind: "term-start" | "rejoin" | "command" | "mark" | "checkpoint";
  /** The entry's content: for a command its writes; null for a mark. */
  readonly content: unknown;
  /** For increments: the counter's new value, if the caller may read it. */
  readonly application?: "counter";
  readonly result?: number;
  readonly hash: string;
};

export type LogPage = {
  /** Lazy: each entry is converted only when the iterator reaches it. */
  readonly entries: Iterable<LogRecord>;
  /** The first index in the log. Earlier entries are compacted into the snapshot. */
  readonly firstIndex: number;
  readonly lastIndex: number;
};

export type Health =
  | { readonly ok: true }
  /** `isReady` is set if the node serves requests all the same. */
  | {
      readonly ok: false;
      readonly reason: string;
      readonly condition?: HealthCondition;
      readonly waitingFor?: string;
      readonly isReady?: true;
    };

/** Why a node is unhealthy, for programs. */
export type HealthCondition =
  | "starting"
  | "snapshot"
  | "stopping"
  | "disk"
  | "rollback"
  | "notMember"
  | "noLeader"
  | "recovering"
  | "restoring"
  | "chain"
  | "daemon";

/** Everything needed to verify this boot as the members do. Apart from the chain, this works offline. */
export type Attestation = BootProof & {
  /** The guest agent's `vm_config`, for dstack's own verifier. The quote does not cover it. */
  readonly vmConfig?: string;
  /** 64 bytes, hex: the keccak256 hash of the preimage, then the caller's nonce, padded with zeros. */
  readonly reportData: string;
  /** Encoded by `abi.encode` in this order. */
  readonly preimage: {
    readonly domain: string;
    readonly chainId: number;
    readonly contract: string;
    readonly wallet: string;
    readonly bootKey: string;
    readonly tlsKey: string;
    readonly blockNumber: string;
    readonly blockHash: string;
  };
  /**
   * Intel's signed and dated data about the platform's model, as this node would use it now: JSON texts exactly as
   * signed, PEM chains, and lists of revoked certificates as hex of DER. null if the node has none.
   */
  readonly collateral: Readonly<Record<string, string>> | null;
  /**
   * The latest checkpoints that this member signed, oldest first. For a given beginning and index, an honest member
   * only ever signs one log root, and all members sign the same root.
   */
  readonly checkpoints: readonly SignedCheckpoint[];
  /** The quote does not cover these, so they count only over TLS with the attested key. */
  readonly grace: GracePeriods;
};

/** Reads the store as of `at`. `lookup` reads its users, roles and permissions. */
export type StoreReader<Value> = (store: Store, at: Moment, lookup: Lookup) => Value;
/** Like `StoreReader`, but also receives the `ReadPoint` of the read. */
export type Query<Value> = (
  ...args: [...Parameters<StoreReader<Value>>, readPoint: ReadPoint]
) => Value;

export type ReadOptions = {
  /** A linearizable read waits for a leader. Pass false if the caller has a deadline of its own. */
  readonly waitsForLeader?: boolean;
  /** Which of this member's acknowledged writes a local read waits for; by default all. See calls/ownWrites.ts. */
  readonly awaits?: "all" | "auth" | "briefly";
};

/** Access to the store for services with an interface of their own. Calls reject like those of `NodeApi`. */
export type StoreAccess = {
  /**
   * Sends a request to the leader for execution. The response has one character per byte, like the command.
   *
   * @param signal if it aborts before the request is in the log or on its way to the leader, the request is dropped
   * @param beforeWrite runs just before the leader is chosen; if it throws, the request is not sent
   */
  executeRequest(
    request: Omit<Request, "idempotencyKey"> & Partial<Request>,
    signal: Pick<AbortSignal, "aborted">,
    beforeWrite?: () => void,
  ): Promise<CommandResult>;
  /** A local read sees the writes that this member has acknowledged. Unless it waits for one, `read` runs at once. */
  read<Value>(
    consistency: Consistency,
    read: StoreReader<Value>,
    options?: ReadOptions,
  ): Promise<Value>;
  /**
   * Calls `listener` whenever more entries are committed here.
   * @returns a function that unsubscribes
   */
  subscribe(listener: () => void): () => void;
  size(): StoreSize;
  /** When a lease ends, by `performance.now()`; null unless this member leads and tracks the lease's time. */
  readonly leaseEndMs?: (lease: Bytes) => number | null;
  /** All clients' keys as committed here, to be encoded in the layout of snapshot.ts. */
  copy(): Promise<StoreCopy>;
};

/**
 * Approximate bytes in memory and in files together. `liveBytes` excludes replaced versions and deletions. When `liveBytes`
 * exceeds the quota, the leader refuses to write keys, but still deletes them.
 */
export type StoreSize = Usage & {
  readonly memory: Usage;
  readonly disk: Usage;
  readonly shares: Shares;
  readonly isFull: boolean;
  /** The number of clients' keys. */
  readonly keyCount: number;
};

/** Call `release` when the copy has been sent. Until then its files are kept. */
export type StoreCopy = { readonly listing: Listing; readonly release: () => void };

/** The result of a command, and the log index at which it took effect. */
export type CommandResult = {
  readonly index: number;
  readonly term: Term;
  readonly result: string;
};

/** Whether the caller may read these keys of clients, or know the names of these internal keys. */
export type MayRead = (keys: Interval & { readonly space: SpaceName }) => boolean;

/** The identifiers and the term that go into the header of etcd's responses. */
export type NodePosition = {
  readonly contract: string | null;
  readonly wallet: MemberId | null;
  readonly term: number | null;
};

/**
 * Calls reject with a ClusterError that holds a CallFault; `receipt` also with a ReceiptFault, and `proof` with a
 * ProofFault. `command`, `proof` and a linearizable `query` respond only once the protocol allows it.
 */
export type NodeApi = {
  readonly store: StoreAccess;
  /** The version that etcd's clients see, such as "3.7.1". */
  readonly etcdVersion: string;
  readonly admitAnchoredCall: AdmitAnchoredCall;
  /**
   * Sends a request to the leader.
   *
   * @param forward whether this node may wait for a leader and pass the request on
   * @param client if it aborts while the request waits for a leader, the request is dropped
   */
  command(
    request: Request,
    forward: boolean,
    client?: Pick<AbortSignal, "aborted">,
  ): Promise<CommandResult>;
  query<Value>(consistency: Consistency, query: Query<Value>): Promise<Value>;
  /** Whether any call has waited for a leader since `sinceMs`, a time of `performance.now()`. */
  readonly wasLeaderlessSince?: (sinceMs: number) => boolean;
  /** Whether this member has been without a leader for longer than an election should take. */
  isLeaderLost(): boolean;
  /** The time since this node heard from the serving leader: 0 at the leader, null if none is known. */
  leaderHeardAgoMs(): number | null;
  /** See `ReadPoint`. Unlike a query, this causes no extra messages between the members. */
  stateAgeMs(): number | null;
  status(): NodeStatus;
  /** The part of the status that every response of etcd's API carries. It is cheap to read. */
  position(): NodePosition;
  members(): readonly MemberStatus[];
  /** The other members. */
  peers(): readonly PeerStatus[];
  /** The latest transactions of this node's wallet, newest first. */
  transactions(): readonly Transaction[];
  /** The pending effects and the services' wallets, as the leader knows them. */
  effects(): Promise<EffectsReport>;
  /** null unless this member leads. */
  failingEffects(): readonly FailingEffects[] | null;
  serviceFailures(): readonly ServiceFailure[];
  /** Available at any time, also while the node starts. */
  live(): LiveReport;
  /** Another member's `live`; null if it sends none. */
  peerReport(wallet: string): Promise<LiveReport | null>;
  /** @param mayRead the names and values of other keys are left out */
  log(from: number, limit: number, mayRead: MayRead): LogPage;
  /**
   * @param index 1 or greater
   * @param mayRead the values of other keys are left out
   * @param mayName the receipt is refused if the entry names other keys
   */
  receipt(index: number, mayRead: MayRead, mayName: MayRead): Promise<Receipt>;
  /** Proves what a client's key holds now, or held a little later. May wait for the next checkpoint. */
  proof(key: Bytes): Promise<SignedStateProof>;
  health(): Health;
  /** For calls that check no permission. @throws CallError node.unavailable while a recovery keeps this member closed */
  requireOpen?(): void;
  /** The cluster time, in milliseconds since the Unix epoch. Until the member has started, this is the wall clock. */
  timeMs(): number;
  /** How the wall clock compares with the chain and the other members; null until the member has started. */
  clock(): ClockStatus | null;
  /** Damaged and unchecked values on this member's disk; null until the member has started. */
  filesHealth(): FilesHealth | null;
  channelsHealth(): ChannelsHealth | null;
  /** The external dependencies that the node has used, such as the chain. */
  dependencyStatuses(): Promise<readonly DependencyStatus[]>;
  /** The interface for a service that runs on this member. @throws CallError node.unavailable */
  getServiceContext(definition: AnyService): AtMember;
  /**
   * On the leader: resigns in favour of another member. This costs a transaction, so it cannot be
   * repeated for some time. Resolves before that member is elected. A member that is not
   * fit to lead is not made leader.
   */
  handOver(to: MemberId): Promise<void>;
  /**
   * Without a nonce, returns this boot's own proof. With a nonce, returns a fresh quote that also includes the nonce.
   */
  attestation(nonce: string | null): Promise<Attestation>;
  /**
   * The text of the app-compose.json that this node's CVM has measured.
   *
   * @throws CallError node.unavailable until the guest agent has responded; command.denied if the file is private
   */
  appCompose(): string;
  /**
   * Verifies a workload's proof, and that `isUser` accepts the workload.
   *
   * Rejects with CallError command.denied and the reason.
   */
  admit: VerifyWorkload;
  /** A password of `connect --secret`. Rejects with CallError command.denied, node.unavailable. */
  appSecret: (name: string, ticket: string) => Promise<string>;
  metrics(): Promise<string>;
};

/** The number of calls of one kind in progress on this node, and the maximum. */
export type CallCapacity = { readonly underWay: number; readonly allowed: number };

export type CallsInFlight = { readonly writes: CallCapacity; readonly reads: CallCapacity };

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

/** A member that was silent, and counts towards no quorum until it has rejoined. */
export type SuspendedMember = {
  readonly name: string;
  readonly wallet: MemberId;
  readonly endpoint: string;
  /** One sentence for the operator, with the remedy. */
  readonly message: string;
};
