/** Asks and examines, and repeats this while failures may come from a change in between. */
import { setTimeout as pause } from "node:timers/promises";
import { ChainError } from "../../../node/src/chain/errors.ts";
import { collateralSource } from "./collateral.ts";
import { type ClusterOnChain, type Contract, openContract } from "./contract.ts";
import type { Standards } from "./evidenceTypes.ts";
import { examine, type MemberVerdict, type Verdict } from "./examine.ts";
import { type Gathered, gather } from "./gather.ts";
import type { Word } from "./logRoot.ts";
import type { VerifyOptions } from "./options.ts";
import type { Place, Trust } from "./place.ts";

const againMs = 500;

/**
 * @returns the findings of the last look
 * @throws ChainError if the contract cannot be asked
 */
export async function verifyCluster(
  options: VerifyOptions,
  place: Place,
  trust: Trust,
): Promise<Verdict> {
  const contract = openContract(place.endpoints, place.contract);
  const collateralFrom = collateralSource({ ...options, ...trust });
  const sources = { options, trust, contract, collateralFrom };
  const words: Word[] = [];
  const untilMs = performance.now() + options.timeoutMs;
  for (;;) {
    const isLast = performance.now() + againMs > untilMs;
    try {
      const verdict = await look(sources, place.nodeUrl, words);
      if (isLast || !mayMend(verdict)) return verdict;
    } catch (error) {
      // Endpoints that are a block apart agree a moment later.
      const isDisputed = error instanceof ChainError && error.fault.code === "chain.disputed";
      if (isLast || !isDisputed) throw error;
    }
    await pause(againMs);
  }
}

/**
 * The standards for the quotes of its members, also for quotes over other things than their boots.
 *
 * @throws ChainError if the contract cannot be asked
 */
export async function standardsAt(
  options: VerifyOptions,
  place: Place,
  trust: Trust,
): Promise<{ readonly cluster: ClusterOnChain; readonly standards: Standards }> {
  const contract = openContract(place.endpoints, place.contract);
  const collateralFrom = collateralSource({ ...options, ...trust });
  const cluster = await contract.read();
  const { timeoutMs } = options;
  // The members serve the collateral.
  const gathered = await gather(cluster, { nodeUrl: null, timeoutMs });
  const sources = { options, trust, contract, collateralFrom };
  return { cluster, standards: standardsFor(sources, cluster, gathered) };
}

async function look(sources: Sources, nodeUrl: string | null, words: Word[]): Promise<Verdict> {
  const { timeoutMs } = sources.options;
  const cluster = await sources.contract.read();
  const gathered = await gather(cluster, { nodeUrl, timeoutMs });
  const standards = standardsFor(sources, cluster, gathered);
  return examine(gathered, { standards, cluster, nodeUrl, words });
}

/** May fail for a moment: mandates begin and checkpoints come after the contract was asked. */
const movingChecks = new Set([
  "cluster",
  "mandate",
  "leader",
  "members",
  "boot key",
  "log root",
  // Fails, for instance, if endpoints are a block apart.
  "examination",
]);

function mayMend({ members, given, logs }: Verdict): boolean {
  if (logs.forks.length > 0) return false;
  const others = given !== null && "findings" in given ? [given] : [];
  return [...members, ...others].some(mayPassSoon);
}

/** Whether a member fails only at checks that may fail for a moment. */
export function mayPassSoon({ findings }: Pick<MemberVerdict, "findings">): boolean {
  const failures = findings.filter(({ result }) => result === "failed");
  return failures.length > 0 && failures.every(({ check }) => movingChecks.has(check));
}

type Sources = {
  readonly options: VerifyOptions;
  readonly trust: Trust;
  readonly contract: Contract;
  readonly collateralFrom: ReturnType<typeof collateralSource>;
};

function standardsFor(
  { options, trust, contract, collateralFrom }: Sources,
  cluster: ClusterOnChain,
  { subjects, elsewhere }: Gathered,
): Standards {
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
