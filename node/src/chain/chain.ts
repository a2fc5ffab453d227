/**
 * The membership contract's interface for the runtime, through one or more RPC endpoints.
 *
 * Safety assumes: no member gets the same false response from `rpcQuorum` endpoints, because the contract decides which
 * code is a peer. The protocol's promises ensure safety however old a read is.
 * Liveness assumes: `rpcQuorum` endpoints respond honestly, and one endpoint forwards transactions.
 */

import type { Digest, MemberId } from "../consensus/state/ids.ts";
import type { CallContract } from "../lib/walletSignature.ts";
import type { AnchoringChain } from "../runtime/anchoring/options.ts";
import type { KeyProof, ReadAdmission, ReadVersionStatus, Wallet } from "../runtime/attestation.ts";
import type { ReadMandates } from "../runtime/contract/mandates.ts";
import type { FindTokenNames } from "../runtime/contract/nameLookup.ts";
import type { SharedWallet } from "../runtime/hosting/sharedWallet.ts";
import type { Chain, ChainView, Count, Log, RegistrationStatus } from "../runtime/ports.ts";
import { createAdmissionReader } from "./contract/admission.ts";
import { createContractCaller } from "./contract/anyContract.ts";
import { createVersionStatusReader } from "./contract/appContract.ts";
import { createContractCalls } from "./contract/calls.ts";
import { createPermitReader, type PermitReader } from "./contract/coldStartPermit.ts";
import {
  type ContractReader,
  type ContractState,
  createContractReader,
  readBlock,
} from "./contract/contractReader.ts";
import { createGrantPublisher } from "./contract/grantPublisher.ts";
import { type IdentifyOptions, identifyChain } from "./contract/identify.ts";
import { createMandateReader } from "./contract/mandates.ts";
import { createOneLogCheck } from "./contract/oneLogCheck.ts";
import { createRecentReads, type RecentReads } from "./contract/recentReads.ts";
import { createTokenNameFinder } from "./contract/tokenNames.ts";
import { createViews, type Views } from "./contract/views.ts";
import { withChainIdCheck } from "./endpoints/chainIdCheck.ts";
import { withCheckedHistory } from "./endpoints/checkedHistory.ts";
import { withCombinedViews } from "./endpoints/combinedViews.ts";
import { createDisagreementLog } from "./endpoints/disagreements.ts";
import { type Endpoints, failover } from "./endpoints/failover.ts";
import { readWithQuorum } from "./endpoints/quorumRead.ts";
import { withLagRetries, withRateLimitRetries } from "./endpoints/retries.ts";
import { classifyError, createRpcEndpoint, type Endpoint } from "./endpoints/rpc.ts";
import { withSharedBlockReads } from "./endpoints/sharedBlockReads.ts";
import { developmentChainId, readSettledAnchorIndex } from "./finality.ts";
import { withFailurePauses } from "./wallet/failingCalls.ts";
import { createFeeEstimator } from "./wallet/fees.ts";
import { type Funds, watchFunds } from "./wallet/funds.ts";
import { createSharedWallets } from "./wallet/sharedWallet.ts";
import { createSender } from "./wallet/transactions.ts";

export type ChainOptions = {
  /** At least one, http or https. */
  readonly rpcUrls: readonly string[];
  /** How many endpoints must give the same response. */
  readonly rpcQuorum: number;
  /** How many blocks confirm a mandate, including the one in which it began; at least 1. */
  readonly confirmations: number;
  /** Maximum cost of one transaction, in wei. */
  readonly transactionCostMax: bigint;
  /** Address, 0x-hex. */
  readonly contract: string;
  readonly wallet: Wallet;
  readonly keyProof: KeyProof;
  readonly digest: Digest;
  readonly log: Log;
  readonly count: Count;
  /**
   * Called at start-up after every failed attempt to reach the chain, with the reason why the node is still waiting.
   */
  readonly onWaiting?: (reason: string) => void;
  /** Lets the caller read while the contract is identified. The results count only if that first attempt succeeds. */
  readonly onFirstAttempt?: (readAdmission: ReadAdmission) => void;
  readonly identifyWithoutChain?: IdentifyOptions["identifyWithoutChain"];
  readonly signal?: AbortSignal;
  readonly callTimeoutMs?: number;
  readonly minedTimeoutMs?: number;
  readonly createEndpoint?: typeof createRpcEndpoint;
};

export type ClusterChain = Chain &
  RecentReads &
  AnchoringChain &
  Pick<Views, "progress"> &
  PermitReader & {
    /** The contract's `VERSION` (contract/version.ts). */
    readonly contractVersion: number;
    /** The chain's time. A development chain makes no blocks while it is idle, so its time goes on without them. */
    chainNowMs(clusterMs: number): number;
    /** Calls any endpoint that responds, and trusts its response, except for logs and numbered blocks. */
    readonly call: Endpoints["call"];
    /** Calls any contract, and trusts the result that `rpcQuorum` endpoints agree on. */
    readonly callContract: CallContract;
    readonly readVersionStatus: ReadVersionStatus;
    readonly readMandates: ReadMandates;
    readonly findTokenNames: FindTokenNames;
    /** Endpoints, such as "rpc 2 (host:port)", that differed from a quorum at the last read. */
    disagreeingEndpoints(): readonly string[];
    readonly funds: Pick<
      Funds,
      "balance" | "affordableLeaderChanges" | "problem" | "recentTransactions"
    >;
    /**
     * Opens a wallet that all members share.
     * @param rpcUrls endpoints of another chain
     */
    readonly openSharedWallet: (
      wallet: Wallet,
      rpcUrls?: readonly string[],
    ) => Promise<SharedWallet>;
  };

/** A node that reads its registration more often than this is waiting for its operator. */
const urgentStatusReads = 10;

/**
 * Resolves once the endpoints agree on the chain's id, and the contract exists there, or once
 * `identifyWithoutChain` has a result.
 *
 * @throws ChainError chain.wrongContract; the signal's reason, once it is aborted
 */
export async function openChain(options: ChainOptions): Promise<ClusterChain> {
  const { rpcUrls, rpcQuorum, confirmations, wallet, keyProof, digest, log, count } = options;
  const {
    callTimeoutMs = 2_000,
    minedTimeoutMs = 30_000,
    createEndpoint = createRpcEndpoint,
  } = options;
  const contract = options.contract.toLowerCase();
  const openEndpoint = (url: string, position: number) =>
    withLagRetries(
      withSharedBlockReads(
        withMetrics(createEndpoint(url, position, callTimeoutMs), count, options.log),
      ),
    );
  let assumedId: number | null = null;
  const plainEndpoints = rpcUrls.map((url, position) =>
    withChainIdCheck(openEndpoint(url, position), () => assumedId),
  );
  // For quorum reads. Where one response is enough, the next endpoint is called instead of waiting for a busy one.
  const endpoints = plainEndpoints.map(withRateLimitRetries).map(withCombinedViews);
  const getReader = createReaders(endpoints, contract, digest);
  const identification = { endpoints, quorum: rpcQuorum, contract, getReader, log };
  const { beginRead, disagreeing } = createDisagreementLog(log, count);
  const views = createViews({ ...identification, confirmations, beginRead });
  const { newestBlockNumber } = views;
  const recentReads = createRecentReads({
    readView: views.read,
    readAdmission: createAdmissionReader({ ...identification, newestBlockNumber }),
    blockAt: (number) =>
      readWithQuorum(endpoints, rpcQuorum, {
        query: (endpoint) => readBlock(endpoint, number),
        toKey: (block) => block?.hash ?? "none",
        isPreferred: (block) => block !== null,
      }),
  });
  options.onFirstAttempt?.(recentReads.readAdmission);
  const identified = await identifyChain({ ...options, ...identification });
  const { chainId, contractVersion } = identified;
  if (identified.isAssumed) assumedId = chainId;
  const currentFees = createFeeEstimator(endpoints, rpcQuorum);
  const funds = watchFunds({
    // Members start at different endpoints, so that the providers share these calls.
    endpoints: failover(plainEndpoints, Number(BigInt(wallet.address) % BigInt(rpcUrls.length))),
    wallet: wallet.address,
    currentFees,
    costMax: options.transactionCostMax,
    log,
  });

  async function read(isRoutine?: boolean): Promise<ChainView> {
    void funds.checkBalance();
    return await recentReads.read(isRoutine);
  }

  const callContract = createContractCaller(endpoints, rpcQuorum);
  const send = createSender({
    endpoints: plainEndpoints,
    contract,
    chainId,
    wallet,
    count,
    minedTimeoutMs,
    currentFees,
    costMax: options.transactionCostMax,
    funds,
  });
  return {
    ...recentReads,
    chainId,
    contract,
    contractVersion,
    read,
    progress: views.progress,
    chainNowMs: (clusterMs) =>
      chainId === developmentChainId
        ? Math.max(clusterMs, views.reachedTimeMs(true))
        : views.reachedTimeMs(false),
    readRegistrationStatus: createStatusReader(identification, wallet.address),
    ...createContractCalls(pauseFailingCalls(send, views, funds), keyProof),
    ...createPermitReader(failover(plainEndpoints), callContract, contract),
    publishGrant: createGrantPublisher({ ...identification, confirmations, send }),
    canPayForColdStart: funds.canPayForColdStart,
    canPayForApps: funds.canPayForApps,
    anchorsOneLog: createOneLogCheck(endpoints, rpcQuorum, contract),
    readSettledAnchorIndex: () => readSettledAnchorIndex({ ...identification, chainId }),
    refreshBalance: () => void funds.refreshBalance(),
    disagreeingEndpoints: disagreeing,
    funds,
    call: withCheckedHistory(plainEndpoints, rpcQuorum),
    callContract,
    readVersionStatus: createVersionStatusReader({ ...identification, newestBlockNumber }),
    openSharedWallet: createSharedWallets(
      {
        endpoints: plainEndpoints,
        currentFees,
        chainId,
        quorum: rpcQuorum,
        confirmations,
        minedTimeoutMs,
        costMax: options.transactionCostMax,
      },
      openEndpoint,
    ),
    readMandates: createMandateReader(failover(plainEndpoints), contract),
    findTokenNames: createTokenNameFinder(failover(plainEndpoints), contract),
  };
}

function createReaders(endpoints: readonly Endpoint[], contract: string, digest: Digest) {
  const readers = new Map(
    endpoints.map(
      (endpoint) => [endpoint, createContractReader(endpoint, contract, digest)] as const,
    ),
  );
  return (endpoint: Endpoint): ContractReader => {
    const reader = readers.get(endpoint);
    if (reader === undefined) throw new Error(`no reader for ${endpoint.name}`);
    return reader;
  };
}

function pauseFailingCalls(send: ReturnType<typeof createSender>, views: Views, funds: Funds) {
  const describeCircumstances = () => `${views.changeCount()} ${funds.depositCount()}`;
  // A registration costs almost two changes of leader.
  const isExplained = () => views.isFailing() || (funds.affordableLeaderChanges() ?? 2) < 2;
  return withFailurePauses(send, describeCircumstances, funds.prolongFailure, isExplained);
}

function withMetrics({ name, call }: Endpoint, count: Count, log: Log): Endpoint {
  return {
    name,
    async call(method, ...args) {
      count("rpc_requests_total", { method });
      const startedMs = performance.now();
      let outcome = "answered";
      try {
        return await call(method, ...args);
      } catch (error) {
        outcome = classifyError(error);
        throw error;
      } finally {
        const ms = Math.round(performance.now() - startedMs);
        log.debug({ endpoint: name, method, outcome, ms }, "RPC call finished");
      }
    },
  };
}

function createStatusReader(
  { endpoints, quorum, getReader }: IdentifyOptions,
  wallet: MemberId,
): () => Promise<RegistrationStatus> {
  let reads = 0;
  return () => {
    reads += 1;
    return readWithQuorum(endpoints, quorum, {
      query: async (endpoint) => {
        const reader = getReader(endpoint);
        return readRegistrationStatus(wallet, reader, (await reader.snapshot()).state);
      },
      toKey: (status) => Object.values(status).map(String).join(" "),
      turn: reads > urgentStatusReads ? reads : undefined,
    });
  };
}

async function readRegistrationStatus(
  wallet: MemberId,
  reader: ContractReader,
  { view, members, pending, block }: ContractState,
): Promise<RegistrationStatus> {
  const member = [...members, ...pending].find(({ id }) => id === wallet);
  if (member !== undefined) {
    const { tokenId, bootKey, endpoint, peerEndpoint } = member;
    return {
      kind: "registered",
      tokenId,
      bootKey,
      endpoint,
      peerEndpoint,
      waiting: view.mandate === 0 || pending.includes(member),
    };
  }
  const node = await reader.readNode(wallet, block);
  if (node.standing === "revoked") return { kind: "revoked", tokenId: node.registeredToken };
  if (node.knownToken !== 0n) return { kind: "token", tokenId: node.knownToken };
  return { kind: "no-token", wallet };
}
