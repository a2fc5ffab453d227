/** Queries and examines the members, and retries while a failure may be due to a concurrent change. */

import { setTimeout as pause } from "node:timers/promises";
import { ChainError } from "../../node/src/chain/errors.ts";
import { type GracePeriods, tcbGrace } from "../../node/src/runtime/attestation.ts";
import { createCollateralSource } from "./collateral.ts";
import { type ClusterOnChain, type Contract, openContract } from "./contract.ts";
import type { AttestationPolicy } from "./evidenceTypes.ts";
import { examine, type MemberVerdict, type Verdict } from "./examine.ts";
import type { Trust, VerifyTarget } from "./findTarget.ts";
import type { MemberCheckpoint } from "./logRoot.ts";
import type { VerifyOptions } from "./options.ts";
import { type ClusterResponses, queryMembers } from "./queryMembers.ts";
import { describeUnfinishedRecovery } from "./recoveries/completion.ts";

const retryMs = 500;

export type VerifyMethod = {
  /** By default, all endpoints must agree. */
  readonly openContract?: (target: VerifyTarget) => Contract;
  /** Whether to return a round's verdict at once, although a member fails a check that it may pass a moment later. */
  readonly isSufficient?: (verdict: Verdict) => boolean;
  /** How long to wait for a silent member once a quorum has responded. By default, it gets the whole timeout. */
  readonly silenceMsMax?: number;
  /** Reaches the same verdict at a lower cost for the members and the RPC endpoints. The findings have less detail. */
  readonly isLean?: boolean;
  /** For a client, which needs a member that serves, even if that member cannot read who leads according to the chain. */
  readonly acceptsUnreadElections?: boolean;
  readonly memory?: Memory;
};

/** For a verifier that checks the same cluster again and again. */
export type Memory = {
  /** The members' grace periods; null until a quorum has passed. */
  getGrace(): GracePeriods | null;
  readonly createCollateralSource: typeof createCollateralSource;
  /** Called after each round. It may add failures to the members that do not pass. */
  review(
    verdict: Verdict,
    responses: ClusterResponses,
    policy: AttestationPolicy,
  ): Promise<Verdict>;
};

/**
 * @returns the findings of the last round
 * @throws ChainError if the contract cannot be read
 */
export async function verifyCluster(
  options: VerifyOptions,
  target: VerifyTarget,
  trust: Trust,
  method: VerifyMethod = {},
): Promise<Verdict> {
  const contract = method.openContract?.(target) ?? openContract(target.endpoints, target.contract);
  const createSource = method.memory?.createCollateralSource ?? createCollateralSource;
  const collateralFrom = createSource({ ...options, ...trust });
  const sources = { options, trust, contract, collateralFrom };
  const signedCheckpoints: MemberCheckpoint[] = [];
  const deadlineMs = performance.now() + options.timeoutMs;
  for (;;) {
    const isLastRound = performance.now() + retryMs > deadlineMs;
    try {
      const verdict = await verifyOnce(sources, target.nodeUrl, signedCheckpoints, method);
      if (isLastRound || method.isSufficient?.(verdict) || !isWorthRetrying(verdict))
        return verdict;
    } catch (error) {
      // Endpoints that are a block apart agree a moment later.
      const isDisputed = error instanceof ChainError && error.fault.code === "chain.disputed";
      const needsAll = method.openContract === undefined && target.endpoints.length > 1;
      if (isLastRound || !isDisputed) throw needsAll ? explainUnanimity(error) : error;
    }
    await pause(retryMs);
  }
}

function explainUnanimity(error: unknown): unknown {
  if (!(error instanceof ChainError)) return error;
  const { fault, message } = error;
  if (fault.code !== "chain.disputed" && fault.code !== "chain.unreachable") return error;
  const remedy = "Every --rpc must respond and agree: try again, or leave out the faulty one";
  return new ChainError(fault, `${message.replace(/\.$/, "")}. ${remedy}`, { cause: error });
}

/**
 * Loads the policy for the members' quotes, including quotes that attest something other than a boot.
 *
 * @throws ChainError if the contract cannot be read
 */
export async function loadAttestationPolicy(
  options: VerifyOptions,
  target: VerifyTarget,
  trust: Trust,
): Promise<{ readonly cluster: ClusterOnChain; readonly attestationPolicy: AttestationPolicy }> {
  const contract = openContract(target.endpoints, target.contract);
  const collateralFrom = createCollateralSource({ ...options, ...trust });
  const cluster = await contract.read();
  const { timeoutMs } = options;
  // The members serve the collateral.
  const responses = await queryMembers(cluster, { nodeUrl: null, timeoutMs });
  const sources = { options, trust, contract, collateralFrom };
  return { cluster, attestationPolicy: buildAttestationPolicy(sources, cluster, responses) };
}

async function verifyOnce(
  sources: Sources,
  nodeUrl: string | null,
  signedCheckpoints: MemberCheckpoint[],
  { silenceMsMax, isLean = false, acceptsUnreadElections = false, memory }: VerifyMethod,
): Promise<Verdict> {
  const { timeoutMs } = sources.options;
  const cluster = await sources.contract.read();
  const responses = await queryMembers(cluster, { nodeUrl, timeoutMs, silenceMsMax, isLean });
  const grace = memory?.getGrace() ?? null;
  const attestationPolicy = {
    ...buildAttestationPolicy(sources, cluster, responses),
    isLean,
    isRecheck: grace !== null,
    collateralGraceMs: grace?.collateralMs ?? 0,
  };
  const verdict = await examine(responses, {
    attestationPolicy,
    cluster,
    nodeUrl,
    acceptsUnreadElections,
    signedCheckpoints,
  });
  return (await memory?.review(verdict, responses, attestationPolicy)) ?? verdict;
}

/** Checks that may fail temporarily, because a new mandate or checkpoint can appear after the contract was read. */
const transientChecks = new Set([
  "cluster",
  "mandate",
  "leader",
  "members",
  "boot key",
  "log root",
  "recovery",
  // Fails, for instance, if endpoints are a block apart.
  "examination",
]);

function isWorthRetrying(verdict: Verdict): boolean {
  const { members, given, logs } = verdict;
  if (logs.forks.length > 0 || describeUnfinishedRecovery(verdict) !== null) return false;
  const unlistedNodes = given !== null && "findings" in given ? [given] : [];
  return [...members, ...unlistedNodes].some(mayPassSoon);
}

/** Whether a member fails only at checks that may fail for a moment. */
export function mayPassSoon({ findings }: Pick<MemberVerdict, "findings">): boolean {
  const failures = findings.filter(({ result }) => result === "failed");
  return failures.length > 0 && failures.every(({ check }) => transientChecks.has(check));
}

type Sources = {
  readonly options: VerifyOptions;
  readonly trust: Trust;
  readonly contract: Contract;
  readonly collateralFrom: ReturnType<typeof createCollateralSource>;
};

function buildAttestationPolicy(
  { options, trust, contract, collateralFrom }: Sources,
  cluster: ClusterOnChain,
  { listedMembers, unlistedNode }: ClusterResponses,
): AttestationPolicy {
  const allResponses =
    unlistedNode?.kind === "member" ? [...listedMembers, unlistedNode.responses] : listedMembers;
  const served = allResponses.flatMap(({ attestation }) =>
    attestation.kind === "answer" ? (attestation.value.collateral ?? []) : [],
  );
  const { tcbPolicy, tcbGraceDays, composeHash, maxAgeMs } = options;
  return {
    cluster: { chainId: cluster.chainId, contract: cluster.contract },
    head: cluster.isLastView ? null : cluster.block,
    blockAt: contract.blockAt,
    readAdmission: contract.readAdmission,
    root: trust.root,
    policy: {
      tcbStatusesAllowed: tcbPolicy,
      tcbGraceMs: tcbGraceDays * tcbGrace.dayMs,
      osMeasurements: trust.osMeasurements,
    },
    composeHashes: composeHash,
    maxAgeMs,
    // Nodes do the same, so that turning the clock back cannot make expired certificates or collateral valid again.
    nowMs: Math.max(Date.now(), cluster.block.timestampMs),
    collateralFor: collateralFrom(served),
  };
}
