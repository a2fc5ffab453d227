import type { ClusterChain } from "../chain/chain.ts";
import { createRegistration } from "../chain/contract/registration.ts";
import { type Watch, watchChain } from "../chain/contract/watch.ts";
import { fillPlaceholders } from "../config/placeholders.ts";
import type { NoteProblem } from "../framework/atMember.ts";
import type { Admission, ProveBoot, Verdicts } from "../runtime/attestation.ts";
import { isStable } from "../runtime/calls/currentLeader.ts";
import { trackMandates } from "../runtime/contract/mandates.ts";
import { createNameLookup } from "../runtime/contract/nameLookup.ts";
import { registerWithNft } from "../runtime/contract/nftRegistration.ts";
import { startReattestation } from "../runtime/contract/reattest.ts";
import { trackRepeatedFailures } from "../runtime/lib/repeatedFailures.ts";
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
import { type ConfirmedView, confirmViewOnDisk, type Knowledge } from "./storedView.ts";

const weiPerGwei = 1_000_000_000n;

function trackChainDependency({
  config,
  nodeState,
}: Pick<NodeContext, "config" | "nodeState">): NoteProblem {
  const changes =
    config.chainWaitMs === null
      ? "changes of leader and members"
      : "changes of members and cold starts";
  const writes =
    config.maxChainLagMs === null ? "writes continue, but" : "writes stop after MAX_CHAIN_LAG_MS;";
  const affects = `${writes} ${changes} wait, and so do events and payments`;
  return nodeState.dependencies.add("chain", affects);
}

export type FoundContract = {
  readonly chain: ClusterChain;
  /** null if the endpoints have responded. */
  readonly confirmed: ConfirmedView | null;
  /** The contract's response about `noMachine`, if it could be read at once. */
  readonly firstAdmission: Admission | null;
};

/**
 * Resolves once the endpoints agree that the contract exists, or the members have confirmed the view on this disk.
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
    onWaiting(reason) {
      firstAdmission = null;
      reportProblem(reason);
      onWaiting(`the chain: ${reason}; it cannot start from a stored view: ${storedViewProblem}`);
    },
    async identifyWithoutChain() {
      const outcome = await confirmViewOnDisk(context, enclave);
      if (!("problem" in outcome)) confirmed = outcome;
      else if (outcome.problem !== storedViewProblem) {
        storedViewProblem = outcome.problem;
        log.info(
          { part: "chain" },
          `this node cannot start from a stored view: ${outcome.problem}`,
        );
      }
      return confirmed;
    },
    signal,
  });
  if (confirmed === null) reportProblem(null);
  return { chain, confirmed, firstAdmission: confirmed === null ? await firstAdmission : null };
}

/** Gives the member the view from the disk. Call this before attestation starts. */
export function startFromStoredView(
  { log }: NodeContext,
  member: Member,
  { view, readAtMs, ageMs }: ConfirmedView,
): void {
  member.onView(view, { readAtMs });
  log.warn(
    { part: "chain", block: Number(view.block.number), ageMs },
    `the chain cannot be read, so this node starts from its stored view, which the members confirm and last read ${Math.round(ageMs / 1_000)} s ago`,
  );
}

export type ContractWatch = Watch & MemberParts["watch"] & { readonly firstRead: Promise<void> };

/** Passes the contract's state to the member, and verifies boots again when the contract's allowlists change. */
export function watchContract(
  context: NodeContext,
  chain: ClusterChain,
  member: Member,
  verdicts: Verdicts,
  knowledge: Knowledge,
): ContractWatch {
  const { config, log, nodeState, signal } = context;
  const { promise: firstRead, resolve: onRead } = Promise.withResolvers<void>();
  const reattest = startReattestation({
    verdicts,
    everyMs: config.reattestEveryMs,
    inUse: member.bootsInUse,
    policyVersion: chain.policyVersion,
    onPolicyChange: knowledge.admissions.clear,
    startsWithoutChain: knowledge.confirmed !== null,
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
  const watch = watchChain({
    chain,
    // Writes are refused when the view is too old, so read often enough.
    pollMs: Math.min(config.chainPollMs, (config.maxChainLagMs ?? Number.POSITIVE_INFINITY) / 2),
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
      const behind = describeEndpointBehind(member.runner.replica());
      if (behind !== null && !wasBehind) log.warn({ event: "endpoint-behind" }, behind);
      wasBehind = behind !== null;
      reportProblem(behind);
      reattest.onView();
      knowledge.save();
      onRead();
    },
    onError: ({ fault, message }) => {
      problem = message;
      reportProblem(message);
      log[failures.chooseLevel(fault.code)]({ fault }, "the contract could not be read");
    },
    signal,
  });
  return { ...watch, firstRead, mandates, nameLookup, findProblem: () => problem };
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
  { config, identity, log, onWaiting, signal }: NodeContext,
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
    onWaiting,
    log: log.child({ part: "enrol" }),
    signal,
  });
}
