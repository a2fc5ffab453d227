/** A node's API for clients. The HTTP adapter serves it; tests call it directly. */
import type { MemberId } from "../consensus/state/ids.ts";
import type { AnyService } from "../framework/anyService.ts";
import type { Request } from "../stateMachine/request.ts";
import type { Bytes } from "../store/bytes.ts";
import type { AdmitAnchoredCall } from "./anchoring/types.ts";
import type { Attestation, LogPage, MayRead } from "./api/evidence.ts";
import type { LiveReport } from "./api/liveReport.ts";
import type { Health, MemberStatus, NodePosition, NodeStatus, PeerStatus } from "./api/status.ts";
import type { CommandResult, Consistency, Query, StoreAccess } from "./api/storeAccess.ts";
import type { VerifyWorkload } from "./attestation.ts";
import type { ClockStatus } from "./clock/clusterClock.ts";
import type { EffectsReport } from "./hosting/effectsReport.ts";
import type { FailingEffects, ServiceFailure } from "./hosting/failures.ts";
import type { AtMember } from "./hosting/memberServices.ts";
import type { Transaction } from "./ports.ts";
import type { SignedStateProof } from "./proofs/proof.ts";
import type { Receipt } from "./proofs/receipt.ts";
import type { ChannelsHealth } from "./report/channelsHealth.ts";
import type { DependencyStatus } from "./report/dependencies.ts";
import type { FilesHealth } from "./report/filesHealth.ts";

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
