/** Implements `NodeApi`, which the HTTP adapter serves. writer.ts has the writes, and reads.ts the steps of a read. */

import { readRecoveryOffset } from "../../framework/recovery.ts";
import { readIndexOffset } from "../../stateMachine/backup/progress.ts";
import type { AnchoredCall, AnchoredRequest } from "../anchoring/types.ts";
import type { Query } from "../api/storeAccess.ts";
import { type EffectsReport, effectsService } from "../hosting/effectsReport.ts";
import { clientWork } from "../lib/clientWork.ts";
import { coalesce } from "../lib/coalesce.ts";
import { createThrottle } from "../lib/throttle.ts";
import type { NodeApi } from "../nodeApi.ts";
import {
  getClusterTime,
  listServiceFailures,
  type NodeState,
  requireMemberServices,
} from "../nodeState.ts";
import type { CallFault } from "../ports.ts";
import { getChannelsHealth } from "../report/channelsHealth.ts";
import { getFilesHealth } from "../report/filesHealth.ts";
import { createLiveReporter } from "../report/live.ts";
import { leaderHeardAgoMs, memberStatuses, peerStatuses } from "../report/memberReport.ts";
import { createPeerReportFetcher } from "../report/peerReports.ts";
import { getHealth, getNodePosition, getNodeStatus } from "../report/report.ts";
import {
  refuseBehindAnchor,
  refuseDuringRestore,
  requireCaughtUp,
  requireMember,
  unavailableError,
} from "./availability.ts";
import { CallError, type CallSignal, withCallFaults } from "./calls.ts";
import { leads } from "./currentLeader.ts";
import { createHandOver } from "./handOver.ts";
import { canReachLeader, noLeaderError, requireLeader, sendToLeader } from "./leaderRequests.ts";
import { createLeaderWait } from "./leaderWait.ts";
import { shiftLogPage } from "./logPage.ts";
import type { NodeApiOptions } from "./nodeApiOptions.ts";
import {
  fetchReadIndex,
  findStateAge,
  getReadPoint,
  queryUncommitted,
  waitForReadIndex,
} from "./reads.ts";
import { createWriter } from "./writer.ts";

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
    async receipt(index, mayRead, mayName) {
      await waitForOwnWrites();
      const { receipts, replicated } = requireCaughtUp(nodeState);
      // After a restore, a service may have responded with its own `index`, which is far above the log's.
      const offset = replicated.read((_store, _moment, lookup) => readIndexOffset(lookup));
      const isShifted = index > Math.max(offset, replicated.appliedIndex());
      return await receipts.get(isShifted ? index - offset : index, mayRead, mayName);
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

const failedProposalCodes: ReadonlySet<CallFault["code"]> = new Set([
  "leader.unknown",
  "leader.lost",
  "commit.timeout",
]);

async function fetchEffects(options: NodeApiOptions): Promise<EffectsReport> {
  const member = requireMember(options.nodeState);
  if (leads(member.runner.replica())) return member.duties.report();
  const request = { kind: "service", service: effectsService, payload: new Uint8Array() } as const;
  const response = await sendToLeader(options, member, requireLeader(member), request).catch(() => {
    throw noLeaderError("the leader did not respond");
  });
  if (response.kind === "service") return JSON.parse(Buffer.from(response.answer).toString());
  throw unavailableError(
    "the leader cannot list its effects, because it cannot derive the wallets' keys",
  );
}

/** @param buildReport returns null if the contract has not been read yet */
function requireReport<Report>(nodeState: NodeState, buildReport: () => Report | null): Report {
  requireMember(nodeState);
  const report = buildReport();
  if (report === null) throw unavailableError("the contract has not been read yet");
  return report;
}

function getAppCompose({ identity }: NodeState): string {
  if (identity === null) throw unavailableError("the guest agent has not responded yet");
  if (identity.appCompose !== null) return identity.appCompose;
  const reason = "the app-compose.json is private, because its public_tcbinfo is false";
  throw new CallError({ code: "command.denied", reason }, reason);
}
