import type { ClusterChain } from "../chain/chain.ts";
import { stateAgeMsMax } from "../chain/contract/recentReads.ts";
import { createRegistration } from "../chain/contract/registration.ts";
import { type Watch, watchChain } from "../chain/contract/watch.ts";
import { ChainError } from "../chain/errors.ts";
import { fillPlaceholders } from "../config/placeholders.ts";
import type { NoteProblem } from "../framework/atMember.ts";
import type { Admission, ProveBoot, Verdicts } from "../runtime/attestation.ts";
import { isStable } from "../runtime/calls/currentLeader.ts";
import { trackMandates } from "../runtime/contract/mandates.ts";
import { createNameLookup } from "../runtime/contract/nameLookup.ts";
import { registerWithNft } from "../runtime/contract/nftRegistration.ts";
import { startReattestation } from "../runtime/contract/reattest.ts";
import type { WorkloadReads } from "../runtime/contract/workloadReads.ts";
import { trackRepeatedFailures } from "../runtime/lib/repeatedFailures.ts";
import { retry } from "../runtime/lib/retry.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { MemberParts } from "../runtime/nodeState.ts";
import type { ChainView } from "../runtime/ports.ts";
import { reportClusterChanges } from "../runtime/report/clusterChanges.ts";
import { describeEndpointBehind } from "../runtime/report/obstacles.ts";
import { sha256Chain } from "../storage/digest.ts";
import { withTokenNameFile } from "../storage/tokenNameFile.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import type { NodeContext } from "./nodeContext.ts";
import { noMachine } from "./secrets.ts";
import {
  type ConfirmedView,
  confirmViewOnDisk,
  type Knowledge,
  readViewOnDisk,
  type ViewOnDisk,
} from "./storedView.ts";

const weiPerGwei = 1_000_000_000n;

function trackChainDependency({
  config,
  nodeState,
}: Pick<NodeContext, "config" | "nodeState">): NoteProblem {
  const changes =
    config.chainWaitMs === null
      ? "changes of leader and members"
      : "changes of members and cold starts";
  const writes = config.maxChainLagMs === null ? "" : ", and writes stop after MAX_CHAIN_LAG_MS";
  const affects = `apps lose their access after CHAIN_GRACE_MS${writes}; ${changes} wait, and so do events and payments`;
  return nodeState.dependencies.add("chain", affects);
}

export type FoundContract = ViewOnDisk & {
  readonly chain: ClusterChain;
  /** The contract's response about `noMachine`; null after a start from the stored view. */
  readonly firstAdmission: Admission | null;
};

/**
 * Resolves once the endpoints agree on the contract and its KMS roots, or the members have confirmed the view on this disk.
 *
 * @throws ChainError chain.wrongContract
 */
export async function findContract(context: NodeContext, enclave: Enclave): Promise<FoundContract> {
  const { config, log, metrics, nodeState, onWaiting, signal } = context;
  const { wallet, keyProof } = enclave;
  let confirmed: ConfirmedView | null = null;
  let firstAdmission: Promise<Admission | null> | null = null;
  let storedViewProblem = "";
  onWaiting("the chain");
  const reportProblem = trackChainDependency({ config, nodeState });
  const stored = await readViewOnDisk(context, enclave);

  function onFailure(reason: string): void {
    firstAdmission = null;
    reportProblem(reason);
    onWaiting(`the chain: ${reason}; it cannot start from a stored view: ${storedViewProblem}`);
  }

  async function confirm(): Promise<ConfirmedView | null> {
    const outcome = await confirmViewOnDisk(context, enclave, stored);
    if (!("problem" in outcome)) confirmed = outcome;
    else if (outcome.problem !== storedViewProblem) {
      storedViewProblem = outcome.problem;
      log.info({ part: "chain" }, `this node cannot start from a stored view: ${outcome.problem}`);
    }
    return confirmed;
  }

  /** The endpoints may fail again right after they have identified the contract. */
  async function readFirstAdmission(): Promise<Admission | null> {
    if (confirmed !== null) return null;
    try {
      return (await firstAdmission) ?? (await chain.readAdmission(noMachine));
    } catch (error) {
      if (error instanceof ChainError && (await confirm()) !== null) return null;
      throw error;
    }
  }

  const chain = await context.adapters.openChain({
    rpcUrls: config.rpcUrls,
    rpcQuorum: config.rpcQuorum,
    confirmations: config.confirmations,
    transactionCostMax: BigInt(config.transactionGweiMax) * weiPerGwei,
    contract: config.contractAddress,
    wallet,
    keyProof,
    digest: sha256Chain,
    log: log.child({ part: "chain" }),
    count: metrics.count,
    onFirstAttempt(readAdmission) {
      firstAdmission = readAdmission(noMachine).catch(() => null);
    },
    onWaiting: onFailure,
    identifyWithoutChain: confirm,
    signal,
  });
  const admission = await retry(readFirstAdmission, {
    signal,
    isMetered: true,
    onFailure(error) {
      if (!(error instanceof ChainError)) throw error;
      onFailure(error.message);
    },
  });
  if (confirmed === null) reportProblem(null);
  return { chain, stored, confirmed, firstAdmission: admission };
}

export type ContractWatch = Watch &
  MemberParts["watch"] & {
    readonly firstRead: Promise<void>;
    /** Resolves once a read fails while the node has a view that lists it as a member of a cluster that has started. */
    readonly firstOutage: Promise<void>;
  };

/** Passes the contract's state to the member, and verifies boots again when the contract's allowlists change. */
export function watchContract(
  context: NodeContext,
  chain: ClusterChain,
  member: Member,
  verdicts: Verdicts,
  knowledge: Knowledge,
  { machines, versions }: WorkloadReads,
): ContractWatch {
  const { config, log, nodeState, signal } = context;
  const { promise: firstRead, resolve: onRead } = Promise.withResolvers<void>();
  const { promise: firstOutage, resolve: onOutage } = Promise.withResolvers<void>();
  const { admissions } = knowledge;
  const reattest = startReattestation({
    verdicts,
    everyMs: config.reattestEveryMs,
    inUse: member.bootsInUse,
    listChannels: () => [...member.runner.replica().peers.values()],
    policyVersion: () => chain.policyVersion() + admissions.version(),
    onRefused: member.onRefused,
    log: log.child({ part: "attestation" }),
    signal,
  });
  const { reportView, mandates, nameLookup } = createViewReporter(context, chain);
  const reportProblem = trackChainDependency({ config, nodeState });
  const failures = trackRepeatedFailures();
  let problem: string | null = null;
  let wasBehind = false;
  const stored = member.chainView();
  if (stored !== null) reportView(stored.view);

  async function goOnWithoutChain(): Promise<void> {
    const hadView = member.chainView() !== null;
    if (!hadView) await knowledge.fallBackToDisk();
    const view = member.chainView()?.view;
    if (view === undefined) return;
    if (!hadView) reportView(view);
    const isMember = view.members.some(({ id }) => id === nodeState.identity?.wallet);
    if (isMember && view.view.mandate > 0) onOutage();
  }

  const watch = watchChain({
    chain,
    // Writes are refused when the view is too old, so read often enough.
    pollMs: Math.min(
      config.chainPollMs,
      config.chainGraceMs / 2,
      (config.maxChainLagMs ?? Number.POSITIVE_INFINITY) / 2,
    ),
    isCalm: () => isStable(member.runner.replica()),
    onView: (view) => {
      if (problem !== null) log.info({ event: "resolved" }, "the contract can be read again");
      problem = null;
      failures.reset();
      reportView(view);
      const { mandate, leader, confirmed } = view.view;
      log.debug(
        { block: Number(view.block.number), mandate, leader, confirmed },
        "the contract was read",
      );
      if (member.chainView()?.isStored)
        log.info({ part: "chain" }, "the chain was read, and replaces the stored view");
      member.onView(view);
      knowledge.recordLag(chain.progress(member.clock.nowMs()));
      const behind = describeEndpointBehind(member.runner.replica());
      if (behind !== null && !wasBehind) log.warn({ event: "endpoint-behind" }, behind);
      wasBehind = behind !== null;
      reportProblem(behind);
      // The view's read has included all machines that this process has asked about, so only the others cost a call.
      void admissions.refresh(chain.readAdmission, stateAgeMsMax).then(reattest.onView);
      void Promise.all([machines.refresh(), versions.refresh()]);
      onRead();
    },
    onError: ({ fault, message }) => {
      problem = message;
      reportProblem(message);
      log[failures.chooseLevel(fault.code)]({ fault }, "the contract could not be read");
      void goOnWithoutChain();
    },
    signal,
  });
  return { ...watch, firstRead, firstOutage, mandates, nameLookup, findProblem: () => problem };
}

/**
 * Tracks information that is only for display: the members' names, how mandates began, and the log lines about both.
 */
function createViewReporter(
  { config, log, nodeState, elections, signal }: NodeContext,
  { chainId, contract, findTokenNames, readMandates, blockAt }: ClusterChain,
) {
  const { names } = nodeState;
  const find = withTokenNameFile(findTokenNames, {
    directory: config.dataDir,
    chainId,
    contract,
    log,
  });
  const nameLookup = createNameLookup({ names, find, nowMs: () => performance.now(), log, signal });
  const mandates = trackMandates({ readMandates, blockAt }, names, log);
  const namesSettled = nameLookup.settled;
  const reportChanges = reportClusterChanges({ elections, names, namesSettled, mandates });
  function reportView(view: ChainView): void {
    names.onView(view);
    nameLookup.onView(view);
    mandates.onView(view);
    void reportChanges(view);
  }
  return { reportView, mandates, nameLookup };
}

/** NFT registration: registers this boot and its addresses with the contract. */
export function register(
  { config, identity, nodeState, log, onWaiting, signal }: NodeContext,
  enclave: Enclave,
  chain: ClusterChain,
  prove: ProveBoot,
): ReturnType<typeof registerWithNft> {
  const { bootKey } = identity;
  const endpoint = fillPlaceholders(config.endpoint, enclave);
  const peerEndpoint = fillPlaceholders(config.peerEndpoint, enclave);
  const boot = { instanceId: enclave.instanceId, bootKey, endpoint, peerEndpoint };
  return registerWithNft({
    chain,
    bootKey,
    endpoint,
    peerEndpoint,
    tokenId: config.tokenId,
    registration: async () => createRegistration(boot, (await prove()).quote),
    hasRejoined: () => nodeState.member?.runner.replica().status === "normal",
    hasSpareFunds: chain.canPayForApps,
    onWaiting,
    log: log.child({ part: "enrol" }),
    signal,
  });
}
