/** The runtime's interfaces to the outside. Adapters implement them, and `startup/` connects them. */

import type { Checkpoint, SignedCheckpoint } from "../consensus/checkpoints/checkpoint.ts";
import type { Omission, Promised, Write } from "../consensus/effect.ts";
import type { Message } from "../consensus/message.ts";
import type { ContractView } from "../consensus/state/contractView.ts";
import type { Entry } from "../consensus/state/entry.ts";
import type { Boot, BootKey, Hash, Mandate, MemberId, Term } from "../consensus/state/ids.ts";
import type { DamageMark } from "../consensus/state/replica.ts";
import type { Snapshot } from "../consensus/state/snapshot.ts";
import type { DeclaredRecovery } from "../stateMachine/backup/recovery.ts";
import type { CommandFault } from "../stateMachine/outcome.ts";
import type { CounterName, HistogramName, LabelsOf } from "./report/metrics.ts";
import type { StoreFiles, StoreFilesOptions } from "./state/storeFiles.ts";

/** Structured logging; an adapter hides the library. Never pass it secrets, quotes or credentials. */
export type Log = {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
  child(fields: object): Log;
};

/** Adds to a counter of the metrics endpoint. Names and labels are fixed in metrics.ts. */
export type Count = <Name extends CounterName>(
  name: Name,
  labels?: LabelsOf<Name>,
  by?: number,
) => void;
/** Adds one measurement to a histogram, in the unit at the end of its name. */
export type Observe = <Name extends HistogramName>(
  name: Name,
  value: number,
  labels?: LabelsOf<Name>,
) => void;

// ── storage ──────────────────────────────────────────────────────────────────────────────────────

/** The disk's contents after a restart. They may be old, so they never count towards a quorum. */
export type Recovered = {
  readonly promised: Promised | null;
  readonly snapshot: Snapshot | null;
  /** Hash-chained after the snapshot (or after the origin); empty when the log was lost. */
  readonly entries: readonly Entry[];
  /** Set while the disk is marked as having lost data. The write `clear-damage` removes the mark. */
  readonly damage?: DamageMark;
  readonly omissions?: readonly Omission[];
};

export type JournalHealth = { readonly ok: true } | { readonly ok: false; readonly reason: string };

export type Journal = {
  readonly recovered: Recovered;
  /**
   * Resolves once `writes` are durable (one synchronous write for all). Calls run in order, except for a lone snapshot.
   * It is written in parallel with later writes, because it only replaces data that is already durable. While the disk
   * fails, this keeps trying, and `health` gives the reason. It never resolves early, except for a lone snapshot that a
   * later snapshot has replaced before it was written.
   */
  write(writes: readonly Write[]): Promise<void>;
  /** Call this once, before the first write. The store's files share the journal's directory and its health. */
  openStoreFiles(options: StoreFilesOptions): StoreFiles;
  /**
   * Makes later entries go to another file.
   * @returns the log's last index. A snapshot that keeps only later entries deletes all files of the log so far.
   */
  endSegment(): Promise<number>;
  /** Deletes the files that a recovery has set aside. */
  removeDamagedFiles(): Promise<void>;
  /** Empties `recovered`, which may be large. */
  releaseRecovered(): void;
  health(): JournalHealth;
  /** Waits for writes in progress, then releases the directory. */
  close(): Promise<void>;
};

// ── chain ────────────────────────────────────────────────────────────────────────────────────────

/** A member as the contract lists it. `id` is its wallet. */
export type MemberRecord = {
  readonly slot: number;
  readonly tokenId: bigint;
  readonly id: MemberId;
  /** 20 bytes, lower-case hex without 0x. */
  readonly instanceId: string;
  readonly bootKey: BootKey;
  readonly endpoint: string;
  /** `host:port` of the peer channel. */
  readonly peerEndpoint: string;
  readonly revoked: boolean;
  readonly departing: boolean;
};

export type Block = {
  readonly number: bigint;
  /** 0x-hex. */
  readonly hash: string;
  readonly timestampMs: number;
};

/** The contract at one block. */
export type ChainView = {
  readonly view: ContractView;
  readonly members: readonly MemberRecord[];
  readonly pending: readonly MemberRecord[];
  /** The contract's owner: address, lower-case 0x-hex. */
  readonly owner: string;
  /** Workloads that the owner allows to use the store. One with several roles is listed once per role. */
  readonly workloads: readonly WorkloadRole[];
  /** The newest recovery; absent if there was none. */
  readonly recovery?: DeclaredRecovery | undefined;
  readonly block: Block;
};

export type WorkloadRole = {
  /** `appId/composeHash`, lower-case hex. */
  readonly user: string;
  readonly role: string;
};

export type Registration = {
  readonly instanceId: string;
  readonly bootKey: BootKey;
  /** keccak256 of the quote, 0x-hex. */
  readonly quoteHash: string;
  readonly endpoint: string;
  readonly peerEndpoint: string;
};

export type ChainFault =
  | { readonly code: "chain.unreachable"; readonly reason: string }
  /** Only for `eth_getLogs`: the block range is too large for every endpoint. */
  | { readonly code: "chain.tooLarge"; readonly reason: string }
  /** Endpoints responded, but fewer than RPC_QUORUM of them agree. */
  | { readonly code: "chain.disputed"; readonly reason: string }
  /** There is no membership contract at the configured address. */
  | { readonly code: "chain.wrongContract"; readonly contract: string; readonly reason: string }
  | { readonly code: "chain.reverted"; readonly call: string; readonly error: string }
  /** No endpoint accepted the transaction: no funds, a used nonce, or a fee that is too low. */
  | { readonly code: "chain.refused"; readonly call: string; readonly reason: string }
  /** Sent, but not in a block in time. It may still be mined. */
  | {
      readonly code: "chain.notMined";
      readonly call: string;
      readonly transactionHash: string;
      readonly waitedMs: number;
    }
  /** Too many of this wallet's transactions wait for a block, so no more are sent. */
  | { readonly code: "chain.congested"; readonly waiting: number };

/** A transaction of this node's wallet that has ended. */
export type Transaction = {
  /** The name of the contract's function. */
  readonly call: string;
  /** As in the metric `chain_transactions_total`. */
  readonly outcome: string;
  /** null if it was not sent, such as one that would revert. */
  readonly hash: string | null;
  readonly endedMs: number;
};

/** This node's registration with the contract. */
export type RegistrationStatus =
  | { readonly kind: "no-token"; readonly wallet: MemberId }
  | { readonly kind: "token"; readonly tokenId: bigint }
  /** As a member, or waiting to become one. Before mandate 1, all registered nodes are waiting. */
  | {
      readonly kind: "registered";
      readonly tokenId: bigint;
      readonly bootKey: BootKey;
      readonly endpoint: string;
      readonly peerEndpoint: string;
      readonly waiting: boolean;
    }
  /** The owner revoked the token, and the node is no longer a member. This wallet can never register again. */
  | { readonly kind: "revoked"; readonly tokenId: bigint };

/** Transactions resolve once mined. If another mandate has begun by then, they fail with a ChainFault. */
export type Chain = {
  readonly chainId: number;
  readonly contract: string;
  read(isRoutine?: boolean): Promise<ChainView>;
  readRegistrationStatus(): Promise<RegistrationStatus>;
  register(tokenId: bigint, registration: Registration): Promise<void>;
  /** Replaces the registered boot with this boot, while the node still waits to become a member. */
  reregister(bootKey: BootKey, quoteHash: string): Promise<void>;
  announceBoot(bootKey: BootKey, quoteHash: string): Promise<void>;
  updateEndpoint(endpoint: string): Promise<void>;
  updatePeerEndpoint(peerEndpoint: string): Promise<void>;
  submitNoConfidence(certificate: NoConfidenceCertificate): Promise<void>;
  submitRemoval(certificate: RemovalCertificate): Promise<void>;
  castVote(vote: { mandate: Mandate; successorSlot: number; noConfidence: boolean }): Promise<void>;
  handOver(change: { mandate: Mandate; successorSlot: number }): Promise<void>;
  coldStart(start: { mandate: Mandate; bootKeys: readonly BootKey[]; former: Hash }): Promise<void>;
  /** The slots of the members that the owner permits the next cold start to omit. */
  readColdStartPermit(): Promise<readonly number[]>;
  /** The removed members that a cold start need not wait for, by a quorum of endpoints. Older contracts list none. */
  readExcusedFormerMembers(): Promise<readonly MemberId[]>;
  /** By the last known balance and prices; true while they are unknown. */
  canPayForColdStart(memberCount: number): boolean;
  /** Fetches the wallet's balance in the background, unless that was done a moment ago. */
  refreshBalance(): void;
  admit(change: { mandate: Mandate; slot: number; bootKey: BootKey }): Promise<void>;
  remove(change: { mandate: Mandate; slot: number }): Promise<void>;
  /** Resolves once the contract's record of private grants has this workload, or if the contract is too old to keep one. */
  publishGrant(user: WorkloadRole["user"]): Promise<void>;
  anchor(certificate: CheckpointCertificate): Promise<void>;
  reportEquivocation(evidence: readonly [SignedCheckpoint, SignedCheckpoint]): Promise<void>;
};

export type CheckpointCertificate = {
  readonly checkpoint: Checkpoint;
  readonly signatures: Signatures;
};
/** EIP-712 `Checkpoint` for the contract's domain; 65 bytes as 0x-hex. */
export type SignCheckpoint = (checkpoint: Checkpoint) => Promise<string>;
/** The wallet that signed; null when the signature is not valid. */
export type RecoverCheckpointSigner = (
  checkpoint: Checkpoint,
  signature: string,
) => Promise<MemberId | null>;

/** At most one per slot, in any order. */
type Signatures = readonly { readonly slot: number; readonly signature: string }[];
export type NoConfidenceCertificate = {
  readonly mandate: Mandate;
  readonly successorSlot: number;
  readonly deadline: number;
  readonly signatures: Signatures;
};
export type RemovalCertificate = {
  readonly mandate: Mandate;
  readonly slot: number;
  readonly deadline: number;
  readonly signatures: Signatures;
};

/** Statements that members sign and others submit: EIP-712, for the contract's domain. */
export type VoteStatement =
  | {
      readonly kind: "no-confidence";
      readonly mandate: Mandate;
      /** The deposed leader. If the chain has two branches, the same mandate may have another leader on each. */
      readonly leader: MemberId;
      readonly successorSlot: number;
      readonly deadline: number;
    }
  | {
      readonly kind: "removal";
      readonly mandate: Mandate;
      readonly member: MemberId;
      readonly deadline: number;
    };
export type SignVote = (statement: VoteStatement) => Promise<string>;
/** The wallet that signed; null when the signature is not valid. */
export type RecoverVoter = (
  statement: VoteStatement,
  signature: string,
) => Promise<MemberId | null>;

// ── peers ────────────────────────────────────────────────────────────────────────────────────────

export type PeerAddress = { readonly member: MemberId; readonly peerEndpoint: string };

/** The length of the nonce in a request for a member's view of the contract. */
export const viewNonceBytes = 32;

/** A request between members outside of the protocol: to execute a client's call, or from a service. */
export type PeerRequest =
  | { readonly kind: "command"; readonly payload: Uint8Array }
  | { readonly kind: "service"; readonly service: string; readonly payload: Uint8Array }
  | {
      readonly kind: "read-index";
      /** The term in which the sender still followed the receiver after its reads had begun (protocol.md, 9.3). */
      readonly confirmedTerm?: Term | undefined;
    };
export type PeerResponse =
  | {
      readonly kind: "committed";
      readonly index: number;
      readonly term: Term;
      /** The service's response, in its own encoding. */
      readonly result: Uint8Array;
    }
  | { readonly kind: "read-index"; readonly index: number; readonly term: Term }
  | { readonly kind: "service"; readonly answer: Uint8Array }
  | { readonly kind: "failed"; readonly fault: CallFault };

export type PeerEvents = {
  readonly connected: (boot: Boot) => void;
  readonly disconnected: (boot: Boot) => void;
  /** A connected boot no longer responds to pings, or responds again. */
  readonly responsivenessChanged: (boot: Boot, answers: boolean) => void;
  /** This boot has begun to exchange quotes with that member. @returns a function to call at the end */
  readonly attesting: (member: MemberId) => () => void;
  /** A node was refused because it is not in the roster. The contract may list it by now. */
  readonly unlisted: () => void;
  readonly message: (from: Boot, message: Message) => void;
  readonly request: (from: Boot, request: PeerRequest) => Promise<PeerResponse>;
};

export type PeerFault =
  | { readonly code: "peer.unreachable"; readonly member: MemberId }
  | { readonly code: "peer.lost"; readonly member: MemberId }
  | { readonly code: "peer.timeout"; readonly waitedMs: number };

/** Totals for one kind of message. `bytes` includes the frames. */
export type MessageTotals = { readonly messages: number; readonly bytes: number };
/** The traffic between this boot and a member since this boot started, over all channels in both directions. */
export type PeerTraffic = {
  /** Whether this boot can send to the member now. */
  readonly connected: boolean;
  /** Smoothed time from a ping to its response; null if none has arrived on the current channel. */
  readonly roundTripMs: number | null;
  /** Time since the member was last heard from; null if never. */
  readonly lastHeardMs: number | null;
  readonly sent: Readonly<Record<string, MessageTotals>>;
  readonly received: Readonly<Record<string, MessageTotals>>;
  /** How often connections with the member, or with someone who claimed to be that member, were refused, by reason. */
  readonly refusals: Readonly<Record<string, number>>;
};

/** Why the last attempt to open a channel to a member has failed. */
export type ChannelProblem = {
  /**
   * - `unreachable`: there is no connection, or no response on it.
   * - `refused`: this node has refused the member's hello, which carries its proof.
   * - `refusedByPeer`: the member has closed the connection after this node's hello.
   * - `noProof`: this node could not make its own proof.
   */
  readonly cause: "unreachable" | "refused" | "refusedByPeer" | "noProof";
  /** Anyone may read this, so it has only fixed sentences and fault codes. */
  readonly reason: string;
};

export type Peers = {
  /**
   * Keeps a channel to each of these addresses, and closes all other channels. Members that are not listed are refused.
   */
  setRoster(addresses: readonly PeerAddress[]): void;
  /** Closes the channels of these boots in both directions. Whether they may connect again is checked when they try. */
  drop(bootKeys: readonly BootKey[]): void;
  /** Best effort, in order, never blocks. The message is dropped when there is no channel or its buffer is full. */
  send(to: Boot, message: Message): void;
  /**
   * Shows that the main thread is responsive. Call this ten times a second.
   *
   * @param leads whether this member leads. If so, another thread repeats its last heartbeats when the next call is
   * late.
   */
  markAlive(leads: boolean): void;
  /**
   * @throws PeerError: `peer.unreachable` is definite (the request was never sent), and the other codes are indefinite
   */
  request(to: Boot, request: PeerRequest, timeoutMs: number): Promise<PeerResponse>;
  /** @param member a current or former member of the roster */
  traffic(member: MemberId): PeerTraffic;
  /** null while this boot has a channel to the member, or does not dial it. */
  findChannelProblem(member: MemberId): ChannelProblem | null;
  /**
   * The peer protocol version that a node of another release recently used, together with this node's version; null if
   * there was no such node.
   */
  otherVersion(): string | null;
  close(): Promise<void>;
};

// ── client calls ─────────────────────────────────────────────────────────────────────────────────

export type CallFault =
  /** No leader is known, or it is not active yet. Definite. */
  | { readonly code: "leader.unknown" }
  /** This node does not lead, and was asked not to forward. Definite. */
  | { readonly code: "leader.elsewhere"; readonly leaderUrl: string }
  /** Refused by the service, or overloaded. Definite: nothing was written. */
  | CommandFault
  /** Not committed in time, but it may still be. Indefinite. */
  | { readonly code: "commit.timeout"; readonly waitedMs: number }
  /** The leader changed while the command was in progress. Indefinite. */
  | { readonly code: "leader.lost" }
  /** A linearizable read could not be confirmed in time. Definite: reads change nothing. */
  | { readonly code: "read.timeout"; readonly waitedMs: number }
  /** The node is stopping, or not a member yet. Definite. */
  | { readonly code: "node.unavailable"; readonly reason: string };
