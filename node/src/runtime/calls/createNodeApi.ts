/** Implements `NodeApi`: handles clients' calls on this node, or forwards them to the leader. */

import { lacksAnchor } from "../../consensus/checkpoints/anchors.ts";
import { termToConfirm } from "../../consensus/replication/reads.ts";
import { listUnrecorded, unrecordedMax } from "../../consensus/state/elections.ts";
import type { Boot } from "../../consensus/state/ids.ts";
import { ClusterError } from "../../errors.ts";
import { readRecoveryOffset } from "../../framework/recovery.ts";
import type { ReadPoint } from "../../framework/service.ts";
import {
  progressKey,
  readIndexOffset,
  restoringReason,
} from "../../stateMachine/backup/progress.ts";
import { findClosedReason } from "../../stateMachine/backup/restore.ts";
import { forwardedWritesVersion, readClusterVersion } from "../../stateMachine/clusterVersion.ts";
import { encodeRequest, type Request } from "../../stateMachine/request.ts";
import { decodeLatin1 } from "../../store/codec.ts";
import type { AnchoredCall, AnchoredRequest } from "../anchoring/types.ts";
import { type EffectsReport, effectsService } from "../hosting/effectsReport.ts";
import { clientWork } from "../lib/clientWork.ts";
import { coalesce } from "../lib/coalesce.ts";
import { createThrottle } from "../lib/throttle.ts";
import type { Member } from "../memberTypes.ts";
import type {
  Attestation,
  CommandResult,
  Consistency,
  NodeApi,
  Query,
  ReadOptions,
} from "../nodeApi.ts";
import {
  getClusterTime,
  listServiceFailures,
  type NodeState,
  requireMemberServices,
} from "../nodeState.ts";
import type { CallFault, Count, PeerFault, PeerRequest, PeerResponse } from "../ports.ts";
import { getChannelsHealth } from "../report/channelsHealth.ts";
import { getFilesHealth } from "../report/filesHealth.ts";
import { createLiveReporter } from "../report/live.ts";
import { leaderHeardAgoMs, memberStatuses, peerStatuses } from "../report/memberReport.ts";
import { createPeerReportFetcher } from "../report/peerReports.ts";
import { findMemberRecord, getHealth, getNodePosition, getNodeStatus } from "../report/report.ts";
import { CallError, type CallSignal, overloaded, type ReadIndex, withCallFaults } from "./calls.ts";
import { leads, reachableLeader, servingLeaderId } from "./currentLeader.ts";
import { createKeepAliveForwarder, keepAliveCommand } from "./keepAliveBatches.ts";
import { createLeaderWait } from "./leaderWait.ts";
import { shiftLogPage } from "./logPage.ts";
import { createOwnWrites } from "./ownWrites.ts";
import { createWakeUpDelay } from "./wakeUpDelay.ts";

export type NodeApiOptions = {
  readonly nodeState: NodeState;
  readonly nowMs: () => number;
  readonly callMsMax: number;
  readonly etcdVersion: string;
  /** Writes are refused while the view of the chain is older than this; null for no limit. */
  readonly chainLagMsMax: number | null;
  readonly attest: (nonce: string | null) => Promise<Attestation>;
  readonly admit: NodeApi["admit"];
  readonly appSecret: NodeApi["appSecret"];
  readonly metrics: () => Promise<string>;
  readonly count: Count;
  readonly loopDelayMs: () => number | null;
};

export function createNodeApi(options: NodeApiOptions): NodeApi {
  const { nodeState, nowMs } = options;
  // Reads in the same turn of the event loop share one read-index request. Otherwise each read would cost the leader
  // and this node a request and a response.
  const readIndex = coalesce(() => fetchReadIndex(options, requireMember(nodeState)));
  let lastRetryMs = Number.NEGATIVE_INFINITY;
  const waitForLeader = createLeaderWait({
    ...options,
    canReachLeader: () => canReachLeader(nodeState),
    onRetry() {
      lastRetryMs = nowMs();
    },
  });
  const catchUpOnce = () => waitForReadIndex(options, readIndex);
  const catchUp = () => waitForLeader({ kind: "read", attempt: catchUpOnce });
  const countFailure = (error: unknown): never => {
    if (error instanceof CallError && failedProposalCodes.has(error.fault.code)) {
      options.count("etcd_server_proposals_failed_total");
    }
    throw error;
  };
  const { waitForOwnWrites, ...writer } = createWriter(options);
  const throttle = createThrottle();
  /**
   * An uncommitted read includes all entries that this node holds. After a restart there may be thousands of them, all
   * applied in one turn of the event loop.
   */
  const readUncommitted = <Value>(query: Query<Value>) =>
    throttle(() => queryUncommitted(options, query));
  return {
    store: {
      executeRequest: (request, signal, beforeWrite) =>
        writer.executeRequest(request, signal, beforeWrite).catch(countFailure),
      async read(consistency, read, readOptions) {
        if (consistency === "uncommitted") {
          return readUncommitted((store, moment, lookup) => read(store, moment, lookup));
        }
        if (consistency === "local") {
          const applied = waitForOwnWrites(readOptions?.awaits);
          if (applied !== null) await applied;
          return requireCaughtUp(nodeState).replicated.read(read);
        }
        const member = await (readOptions?.waitsForLeader === false ? catchUpOnce() : catchUp());
        return member.replicated.read(read);
      },
      subscribe: (listener) => requireCaughtUp(nodeState).replicated.subscribe(listener),
      leaseEndMs: (lease) => requireCaughtUp(nodeState).leaseEndMs(lease),
      size: () => requireCaughtUp(nodeState).replicated.size(),
      copy: async () => refuseDuringRestore(requireCaughtUp(nodeState)).replicated.copy(),
    },
    command(request, forward, client) {
      const attempt = (signal?: CallSignal) => writer.execute(request, { forward, signal });
      const kind = request.idempotencyKey === null ? "write" : "repeatable-write";
      return (forward ? waitForLeader({ kind, attempt, client }) : attempt()).catch(countFailure);
    },
    async query(consistency, request) {
      const query = withCallFaults(request);
      if (consistency === "uncommitted") {
        refuseBehindAnchor(refuseDuringRestore(requireMember(nodeState)));
        return readUncommitted(query);
      }
      const isLocal = consistency === "local";
      const applied = isLocal ? waitForOwnWrites() : null;
      if (applied !== null) await applied;
      const member = isLocal ? requireCaughtUp(nodeState) : await catchUp();
      return await clientWork.run(() => {
        const readPoint = getReadPoint(refuseDuringRestore(member), consistency);
        return member.replicated.read((...store) => query(...store, readPoint));
      });
    },
    etcdVersion: options.etcdVersion,
    wasLeaderlessSince: (sinceMs) => lastRetryMs >= sinceMs,
    isLeaderLost: () => nodeState.member?.isLeaderLost() ?? false,
    leaderHeardAgoMs: () => leaderHeardAgoMs(nodeState),
    stateAgeMs: () => findStateAge(nodeState.member)?.peekAgeMs() ?? null,
    status: () => getNodeStatus(nodeState, nowMs()),
    position: () => getNodePosition(nodeState),
    members: () => requireReport(nodeState, () => memberStatuses(nodeState, nowMs())),
    peers: () => requireReport(nodeState, () => peerStatuses(nodeState)),
    transactions: () => nodeState.chain?.funds.recentTransactions() ?? [],
    effects: () => fetchEffects(options),
    failingEffects: () => nodeState.member?.duties.listFailing() ?? null,
    serviceFailures: () => listServiceFailures(nodeState),
    live: createLiveReporter({ ...options, wallMs: () => getClusterTime(nodeState) }),
    peerReport: createPeerReportFetcher(nodeState, nowMs),
    ...createMachineReports(nodeState),
    log(from, limit, mayRead) {
      const { replicated, runner } = requireCaughtUp(nodeState);
      const offset = replicated.read((_store, _moment, lookup) => readRecoveryOffset(lookup));
      const shift = from > offset ? offset : 0;
      const request = { from: from - shift, limit, mayRead };
      return shiftLogPage(replicated.readLogPage(runner.replica(), request), shift);
    },
    async receipt(index, mayRead) {
      await waitForOwnWrites();
      const { receipts, replicated } = requireCaughtUp(nodeState);
      // After a restore, a service may have responded with its own `index`, which is far above the log's.
      const offset = replicated.read((_store, _moment, lookup) => readIndexOffset(lookup));
      const isShifted = index > Math.max(offset, replicated.appliedIndex());
      return await receipts.get(isShifted ? index - offset : index, mayRead);
    },
    async proof(key) {
      // The proof must include keys that were written on other members before this call.
      const { proofs } = await catchUp();
      return proofs.prove(key, () => requireMember(nodeState));
    },
    getServiceContext: (definition) => requireMemberServices(nodeState).getContext(definition),
    health: () => getHealth(nodeState, nowMs()),
    dependencyStatuses: nodeState.dependencies.all,
    handOver: createHandOver(options),
    admitAnchoredCall: (request) => admitAnchoredCall(nodeState, request),
    attestation: options.attest,
    appCompose: () => getAppCompose(nodeState),
    admit: options.admit,
    appSecret: options.appSecret,
    metrics: options.metrics,
  };
}

async function admitAnchoredCall(
  nodeState: NodeState,
  request: AnchoredRequest,
): Promise<AnchoredCall> {
  refuseDuringRestore(requireMember(nodeState));
  if (nodeState.parts === null) throw unavailableError("the node is starting");
  return await nodeState.parts.admitAnchoredCall(request);
}

function createWriter(options: NodeApiOptions) {
  const forwardKeepAlive = buildKeepAliveForwarder(options);
  const ownWrites = createOwnWrites();
  const getWakeUpDelay = createWakeUpDelay(options.nowMs);

  function execute(request: Request, forwardOptions: ForwardOptions): Promise<CommandResult> {
    const { member } = options.nodeState;
    const followedTerm = member?.runner.replica().following?.term;
    return executeOrForward(options, request, forwardOptions).then((result) => {
      if (member !== null) ownWrites.record(member, request, result, followedTerm);
      return result;
    });
  }

  const executeRequest: NodeApi["store"]["executeRequest"] = (request, signal, beforeWrite) => {
    if (signal.aborted) return Promise.reject(overloaded("the request expired in the queue"));
    const { member } = options.nodeState;
    const delay = member && getWakeUpDelay(member.runner.replica());
    if (delay !== null) return delay.then(() => executeRequest(request, signal, beforeWrite));
    const { caller, service, command } = request;
    const fullRequest = { caller, service, command, idempotencyKey: null };
    const forwardAs = service === keepAliveCommand ? forwardKeepAlive : undefined;
    return execute(fullRequest, { forward: true, signal, forwardAs, beforeWrite });
  };

  const waitForOwnWrites = (awaits?: ReadOptions["awaits"]) =>
    ownWrites.waitUntilApplied(requireCaughtUp(options.nodeState), awaits);

  return { waitForOwnWrites, execute, executeRequest };
}

function createMachineReports(
  nodeState: NodeState,
): Pick<NodeApi, "timeMs" | "clock" | "filesHealth" | "channelsHealth" | "requireOpen"> {
  return {
    requireOpen() {
      const { member } = nodeState;
      if (member?.recovery() != null) refuseDuringRestore(member);
    },
    timeMs: () => getClusterTime(nodeState),
    clock: () => nodeState.member?.clock.status() ?? null,
    channelsHealth() {
      const { member, names } = nodeState;
      return member && getChannelsHealth(member.peers(), member.chainView()?.view ?? null, names);
    },
    filesHealth: () => nodeState.member && getFilesHealth(nodeState.member.files.integrity()),
  };
}

/** Minimum time between hand-overs: anyone may request one, and this node's wallet pays. */
const handOverEveryMs = 600_000;

function createHandOver({ nodeState, nowMs }: NodeApiOptions): NodeApi["handOver"] {
  let handedOverMs = Number.NEGATIVE_INFINITY;
  return async (to) => {
    const member = requireMember(nodeState);
    if (!leads(member.runner.replica())) throw notLeaderError(member);
    // Requests must not use up the elections that a failed leader needs.
    const { length } = listUnrecorded(member.runner.replica().elections);
    if (length >= unrecordedMax / 2) {
      const reason = `the contract has not recorded the last ${length} elections: restore access to the chain, and try again`;
      throw new CallError({ code: "node.unavailable", reason }, reason);
    }
    const retryAfterMs = handedOverMs + handOverEveryMs - nowMs();
    if (retryAfterMs > 0) {
      throw new CallError(
        { code: "overloaded", retryAfterMs },
        "this node handed over leadership recently",
      );
    }
    handedOverMs = nowMs();
    // The successor serves long before a slow chain has recorded it, so this does not wait.
    if (await member.stepDown(0, to)) return;
    handedOverMs = Number.NEGATIVE_INFINITY;
    const reason =
      "that member cannot lead now: it must have rejoined, and be connected to the leader. Check its /health, and try again";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  };
}

type ForwardOptions = {
  readonly forward: boolean;
  readonly signal?: CallSignal | undefined;
  readonly beforeWrite?: (() => void) | undefined;
  /** A custom way to forward the request, instead of sending it as a single command. */
  readonly forwardAs?: ((request: Request) => Promise<CommandResult>) | undefined;
};

/** Executes the request here if this node leads, and otherwise on the leader. */
async function executeOrForward(
  options: NodeApiOptions,
  request: Request,
  { forward, signal, forwardAs, beforeWrite }: ForwardOptions,
): Promise<CommandResult> {
  const member = requireMember(options.nodeState);
  refuseOnChainLag(options, member);
  refuseDuringRestore(member, request.service);
  beforeWrite?.();
  if (leads(member.runner.replica())) return await member.execute(request, signal);
  if (forwardAs !== undefined) return await forwardAs(request);
  const replica = member.runner.replica();
  if (!forward && servingLeaderId(replica) !== null) throw notLeaderError(member);
  if (replica.following === null || !shouldSearchLog(member, request)) {
    return await forwardToLeader(options, member, encodeRequest(request));
  }
  return await member.forwardedWrites.forward(replica.following.term, (forwarding) =>
    forwardToLeader(options, member, encodeRequest(request, forwarding)),
  );
}

/** Whether this member looks for the request's outcome in the log. Requests that can be repeated do not need that. */
function shouldSearchLog({ replicated }: Member, { idempotencyKey, service }: Request): boolean {
  if (idempotencyKey !== null || service === "etcd/lease-time-to-live") return false;
  return replicated.read(readClusterVersion) >= forwardedWritesVersion;
}

function buildKeepAliveForwarder(
  options: NodeApiOptions,
): (request: Request) => Promise<CommandResult> {
  const { nodeState } = options;
  return createKeepAliveForwarder({
    sendToLeader(request) {
      const member = requireMember(nodeState);
      return sendToLeader(options, member, requireLeader(member), request);
    },
    forwardAlone: (request) =>
      forwardToLeader(options, requireMember(nodeState), encodeRequest(request)),
    toError: (response) => unexpectedResponseError(response, "service"),
  });
}

/** Also true when the node is stopping, so that waiting calls are woken and fail immediately. */
function canReachLeader({ member, stopping }: NodeState): boolean {
  if (member === null || stopping) return true;
  const replica = member.runner.replica();
  return leads(replica) || reachableLeader(replica) !== null;
}

const failedProposalCodes: ReadonlySet<CallFault["code"]> = new Set([
  "leader.unknown",
  "leader.lost",
  "commit.timeout",
]);

async function forwardToLeader(
  options: NodeApiOptions,
  member: Member,
  payload: Uint8Array,
): Promise<CommandResult> {
  const leader = requireLeader(member);
  const response = await sendToLeader(options, member, leader, { kind: "command", payload });
  if (response.kind !== "committed") throw unexpectedResponseError(response, "committed");
  const { index, term, result } = response;
  return { index, term, result: decodeLatin1(result, 0, result.length) };
}

/** Resolves once this node has applied everything that was committed when it was called. */
async function waitForReadIndex(
  options: NodeApiOptions,
  readIndex: () => Promise<ReadIndex>,
): Promise<Member> {
  const member = requireMember(options.nodeState);
  const sinceMs = options.nowMs();
  const ready = leads(member.runner.replica())
    ? await member.calls.read((ticket) => member.runner.read(ticket))
    : await readIndex();
  await member.calls.waitUntilApplied(ready.index);
  member.stateAge.confirm(sinceMs);
  return member;
}

async function fetchReadIndex(options: NodeApiOptions, member: Member): Promise<ReadIndex> {
  const leader = requireLeader(member);
  const confirmedTerm = termToConfirm(member.runner.replica(), leader);
  const response = await sendToLeader(options, member, leader, {
    kind: "read-index",
    confirmedTerm,
  });
  if (response.kind !== "read-index") throw unexpectedResponseError(response, "read-index");
  return response;
}

async function fetchEffects(options: NodeApiOptions): Promise<EffectsReport> {
  const member = requireMember(options.nodeState);
  if (leads(member.runner.replica())) return member.duties.report();
  const request = { kind: "service", service: effectsService, payload: new Uint8Array() } as const;
  const response = await sendToLeader(options, member, requireLeader(member), request).catch(() => {
    throw noLeaderError("the leader did not respond");
  });
  if (response.kind === "service") return JSON.parse(Buffer.from(response.answer).toString());
  throw unavailableError(
    "the leader cannot list its effects: its release is too old, or it cannot derive the wallets' keys",
  );
}

function queryUncommitted<Value>(options: NodeApiOptions, query: Query<Value>): Value {
  const member = requireMember(options.nodeState);
  // Uncommitted entries cannot be read on top of a half-applied entry, and the state before that entry may be very old.
  if (!member.replicated.isFullyApplied()) requireCaughtUp(options.nodeState);
  // A member that a recovery has closed still checks root's password, and exports its last signed state.
  if (member.replicated.read((_store, _moment, lookup) => lookup(progressKey)) !== null)
    throw unavailableError(restoringReason);
  const replica = member.runner.replica();
  const { index, term } = replica.log.last;
  const readPoint = { ...getReadPoint(member, "uncommitted"), index, term };
  return member.replicated.readUncommitted(replica, (...store) => query(...store, readPoint));
}

function getReadPoint(member: Member, consistency: Consistency): ReadPoint {
  const replica = member.runner.replica();
  const { following, leadership, promised } = replica;
  return {
    term: leadership?.term ?? following?.term ?? promised?.term ?? 0,
    index: member.replicated.appliedIndex(),
    consistency,
    ageMs: findStateAge(member)?.ageMs() ?? null,
  };
}

function findStateAge(member: Member | null): Member["stateAge"] | null {
  return member?.isCaughtUp() === true ? member.stateAge : null;
}

/**
 * Sends a request to the leader's current boot. If the channel is lost, it is unknown whether a command was executed.
 */
async function sendToLeader(
  { callMsMax }: NodeApiOptions,
  member: Member,
  leader: Boot,
  request: PeerRequest,
): Promise<PeerResponse> {
  const peers = member.peers();
  if (peers === null) throw noLeaderError("the peer channel is not open yet");
  try {
    const response = peers.request(leader, request, callMsMax);
    return await member.forwarded.track(leader.bootKey, response);
  } catch (error) {
    throw asCallError(error, request.kind);
  }
}

function asCallError(error: unknown, kind: PeerRequest["kind"]): unknown {
  if (!(error instanceof ClusterError)) return error;
  if (error instanceof CallError) {
    return kind === "command"
      ? error
      : noLeaderError("another leader took over before the response");
  }
  const fault = error.fault as PeerFault;
  if (fault.code === "peer.unreachable") return noLeaderError("the leader cannot be reached");
  if (kind === "read-index") {
    const waitedMs = fault.code === "peer.timeout" ? fault.waitedMs : 0;
    return new CallError({ code: "read.timeout", waitedMs }, "the leader did not confirm in time");
  }
  return fault.code === "peer.timeout"
    ? new CallError(
        { code: "commit.timeout", waitedMs: fault.waitedMs },
        "the leader did not respond in time",
      )
    : new CallError(
        { code: "leader.lost" },
        "the connection to the leader was lost before it responded",
      );
}

function unexpectedResponseError(response: PeerResponse, expectedKind: string): Error {
  if (response.kind !== "failed") {
    return new Error(`expected a ${expectedKind} response from the leader, got ${response.kind}`);
  }
  const { fault } = response;
  // The leader is stopping. This node is not, and another leader will follow.
  if (fault.code === "node.unavailable") return noLeaderError(`at the leader: ${fault.reason}`);
  return new CallError(fault, "the leader refused the request");
}

function requireLeader(member: Member): Boot {
  const replica = member.runner.replica();
  const leader = reachableLeader(replica);
  if (leader !== null) return leader;
  // No leader will come, so the call must not wait for one.
  if (member.isAbandoned())
    throw unavailableError("a recovery has ended this membership: use one of the new members");
  const isKnown = servingLeaderId(replica) !== null;
  throw noLeaderError(isKnown ? "the leader cannot be reached" : "no active leader is known");
}

function notLeaderError(member: Member): CallError {
  const view = member.chainView()?.view ?? null;
  const leader = findMemberRecord(view, servingLeaderId(member.runner.replica()));
  const leaderUrl = leader?.endpoint ?? "";
  return new CallError({ code: "leader.elsewhere", leaderUrl }, "this node is not the leader");
}

function noLeaderError(reason: string): CallError {
  return new CallError({ code: "leader.unknown" }, reason);
}

function requireMember(nodeState: NodeState): Member {
  if (nodeState.stopping) throw unavailableError("the node is stopping");
  const { member } = nodeState;
  if (member === null)
    throw unavailableError(`the node is starting: it waits for ${nodeState.waitingFor}`);
  return member;
}

/**
 * Returns the member. After a restart, throws until the member has applied everything that it may have served before.
 */
function requireCaughtUp(nodeState: NodeState): Member {
  const member = requireMember(nodeState);
  if (member.isCaughtUp()) return member;
  throw unavailableError(
    member.runner.replica().status === "normal"
      ? "this boot has not applied its log yet"
      : "this boot has not rejoined yet, so it does not know how much of its log is committed",
  );
}

function refuseDuringRestore(member: Member, service?: string): Member {
  const reason = member.replicated.read((_store, _moment, lookup) =>
    findClosedReason(lookup, service),
  );
  if (reason === null) return member;
  throw unavailableError(reason);
}

/** A restarted member's disk may be an old copy. The backup of a last member and `logs` can still read it. */
function refuseBehindAnchor(member: Member): void {
  if (member.isCaughtUp()) return;
  const replica = member.runner.replica();
  if (replica.view === null) throw unavailableError("the contract has not been read yet");
  const own = { beginning: replica.membership.beginning, last: replica.log.last };
  if (!lacksAnchor(replica, own)) return;
  throw unavailableError(
    "this member's log lacks the anchor on the chain, so its data are outdated: read at another member, or see /health",
  );
}

function refuseOnChainLag({ chainLagMsMax, nowMs }: NodeApiOptions, member: Member): void {
  const chainView = member.chainView();
  if (chainLagMsMax === null || chainView === null) return;
  const ageMs = Math.round(nowMs() - chainView.readAtMs);
  if (ageMs <= chainLagMsMax) return;
  throw unavailableError(`the view of the chain is ${ageMs} ms old, more than ${chainLagMsMax}`);
}

/** @param buildReport returns null if the contract has not been read yet */
function requireReport<Report>(nodeState: NodeState, buildReport: () => Report | null): Report {
  requireMember(nodeState);
  const report = buildReport();
  if (report === null) throw unavailableError("the contract has not been read yet");
  return report;
}

function unavailableError(reason: string): CallError {
  return new CallError({ code: "node.unavailable", reason }, reason);
}

function getAppCompose({ identity }: NodeState): string {
  if (identity === null) throw unavailableError("the guest agent has not responded yet");
  if (identity.appCompose !== null) return identity.appCompose;
  const reason = "the app-compose.json is private, because its public_tcbinfo is false";
  throw new CallError({ code: "command.denied", reason }, reason);
}
