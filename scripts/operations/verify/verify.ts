/** Queries and examines the members, and retries while a failure may be due to a concurrent change. */
import { setTimeout as pause } from "node:timers/promises";
import { ChainError } from "../../../node/src/chain/errors.ts";
import { createCollateralSource } from "./collateral.ts";
import { type ClusterOnChain, type Contract, openContract } from "./contract.ts";
import type { AttestationPolicy } from "./evidenceTypes.ts";
import { examine, type MemberVerdict, type Verdict } from "./examine.ts";
import type { MemberCheckpoint } from "./logRoot.ts";
import type { VerifyOptions } from "./options.ts";
import type { Trust, VerifyTarget } from "./place.ts";
import { type ClusterResponses, queryMembers } from "./queryMembers.ts";

const retryMs = 500;

/**
 * @returns the findings of the last round
 * @throws ChainError if the contract cannot be read
 */
export async function verifyCluster(
  options: VerifyOptions,
  place: VerifyTarget,
  trust: Trust,
): Promise<Verdict> {
  const contract = openContract(place.endpoints, place.contract);
  const collateralFrom = createCollateralSource({ ...options, ...trust });
  const sources = { options, trust, contract, collateralFrom };
  const words: MemberCheckpoint[] = [];
  const untilMs = performance.now() + options.timeoutMs;
  for (;;) {
    const isLast = performance.now() + retryMs > untilMs;
    try {
      const verdict = await verifyOnce(sources, place.nodeUrl, words);
      if (isLast || !isWorthRetrying(verdict)) return verdict;
    } catch (error) {
      // Endpoints that are a block apart agree a moment later.
      const isDisputed = error instanceof ChainError && error.fault.code === "chain.disputed";
      if (isLast || !isDisputed) throw error;
    }
    await pause(retryMs);
  }
}

/**
 * The policy for the members' quotes, including quotes over other things than their boots.
 *
 * @throws ChainError if the contract cannot be read
 */
export async function loadAttestationPolicy(
  options: VerifyOptions,
  place: VerifyTarget,
  trust: Trust,
): Promise<{ readonly cluster: ClusterOnChain; readonly standards: AttestationPolicy }> {
  const contract = openContract(place.endpoints, place.contract);
  const collateralFrom = createCollateralSource({ ...options, ...trust });
  const cluster = await contract.read();
  const { timeoutMs } = options;
  // The members serve the collateral.
  const gathered = await queryMembers(cluster, { nodeUrl: null, timeoutMs });
  const sources = { options, trust, contract, collateralFrom };
  return { cluster, standards: buildAttestationPolicy(sources, cluster, gathered) };
}

async function verifyOnce(
  sources: Sources,
  nodeUrl: string | null,
  words: MemberCheckpoint[],
): Promise<Verdict> {
  const { timeoutMs } = sources.options;
  const cluster = await sources.contract.read();
  const gathered = await queryMembers(cluster, { nodeUrl, timeoutMs });
  const standards = buildAttestationPolicy(sources, cluster, gathered);
  return examine(gathered, { standards, cluster, nodeUrl, words });
}

/** May fail for a moment: mandates begin and checkpoints come after the contract was asked. */
const transientChecks = new Set([
  "cluster",
  "mandate",
  "leader",
  "members",
  "boot key",
  "log root",
  // Fails, for instance, if endpoints are a block apart.
  "examination",
]);

function isWorthRetrying({ members, given, logs }: Verdict): boolean {
  if (logs.forks.length > 0) return false;
  const others = given !== null && "findings" in given ? [given] : [];
  return [...members, ...others].some(mayPassSoon);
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
  { subjects, elsewhere }: ClusterResponses,
): AttestationPolicy {
  const all = elsewhere?.kind === "member" ? [...subjects, elsewhere.subject] : subjects;
  const served = all.flatMap(({ attestation }) =>
    attestation.kind === "answer" ? (attestation.value.collateral ?? []) : [],
  );
  const { tcbPolicy, composeHash, maxAgeMs } = options;
  return {
    cluster: { chainId: cluster.chainId, contract: cluster.contract },
    head: cluster.block,
    blockAt: contract.blockAt,
    readAdmission: contract.readAdmission,
    root: trust.root,
    policy: { tcbStatusesAllowed: tcbPolicy, osMeasurements: trust.osMeasurements },
    composeHashes: composeHash,
    maxAgeMs,
    // Nodes do the same: a clock that was turned back must not revive what has expired.
    nowMs: Math.max(Date.now(), cluster.block.timestampMs),
    collateralFor: collateralFrom(served),
  };
}
