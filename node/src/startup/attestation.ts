import type { ClusterChain } from "../chain/chain.ts";
import { ChainError } from "../chain/errors.ts";
import type { AdmittedWorkload, VerifyWorkload } from "../runtime/attestation.ts";
import { CallError } from "../runtime/calls/calls.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { Attestation } from "../runtime/nodeApi.ts";
import { findChainProblem, type MemberParts, type NodeState } from "../runtime/nodeState.ts";
import { ownCheckpoints } from "../runtime/proofs/receipts.ts";
import { listChainDeadlines } from "../runtime/report/deadlines.ts";
import { type AttestationServices, openAttestation } from "../tee/attestation.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import { createPresenter } from "../tee/own/present.ts";
import { QuoteError } from "../tee/quote/quote.ts";
import type { NodeContext } from "./nodeContext.ts";
import type { Knowledge } from "./storedView.ts";

export type NodeAttestation = AttestationServices & MemberParts["attestation"];

const pccsOutageImpact =
  "revocations are not seen, and no quote is accepted once the cached collateral and COLLATERAL_GRACE_MS have expired";

/** Proves this boot to members and clients, and verifies the proofs that they present. */
export function startAttestation(
  { config, files, identity, tlsKey, nodeState, signatures, log, metrics, signal }: NodeContext,
  enclave: Enclave,
  chain: ClusterChain,
  member: Member,
  { timeMsMin, viewLagMs, admissions, fetchStatements }: Knowledge,
): NodeAttestation {
  const { tcbStatusesAllowed, tcbGraceMs } = config;
  let ownProblem: string | null = null;
  const endOwnAttestation = member.peerEvents.attesting(enclave.wallet.address);
  const attestation = openAttestation({
    ...config,
    settings: {
      root: files.attestationRoot,
      policy: { tcbStatusesAllowed, tcbGraceMs, osMeasurements: files.osMeasurements },
    },
    enclave,
    signatures,
    bootKey: identity.bootKey,
    tlsKey,
    chain,
    progress: chain.progress,
    dateMs: () => Math.max(member.clock.nowMs(), timeMsMin()),
    latestView: member.chainView,
    viewLagMs,
    admissions,
    fetchStatements,
    onOwnProof: (problem) => {
      ownProblem = problem;
      if (problem === null) endOwnAttestation();
    },
    onCollateral: nodeState.dependencies.add("PCCS", pccsOutageImpact),
    log: log.child({ part: "attestation" }),
    count: metrics.count,
    signal,
  });
  const present = createPresenter({
    cluster: { chainId: chain.chainId, contract: chain.contract },
    enclave,
    grace: { chainMs: config.chainGraceMs, collateralMs: config.collateralGraceMs },
    prove: attestation.prove,
    collateralFor: attestation.collateralFor,
    ownCheckpoints: () => ownCheckpoints(member.runner.replica()),
  });
  return {
    ...attestation,
    present,
    findOwnProblem: () => ownProblem,
    chainGraceMs: config.chainGraceMs,
    listDeadlines() {
      const hasReadFailed = findChainProblem(nodeState) !== null;
      return [
        ...listChainDeadlines(member.chainView(), hasReadFailed, config, performance.now()),
        ...attestation.listDeadlines(),
      ].map((deadline) => ({ ...deadline, remainingMs: Math.floor(deadline.remainingMs) }));
    },
  };
}

/** @throws CallError node.unavailable while the node cannot make a quote yet */
export async function getAttestation(
  { parts, waitingFor }: NodeState,
  nonce: string | null,
): Promise<Attestation> {
  if (parts !== null) return await parts.attestation.present(nonce);
  const reason = `there is no quote yet: the node waits for ${waitingFor}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}

/** @throws CallError command.denied; node.unavailable while the node cannot verify yet, or cannot read the chain */
export async function admitWorkload(
  { parts, waitingFor }: NodeState,
  ...args: Parameters<VerifyWorkload>
): Promise<AdmittedWorkload> {
  try {
    if (parts !== null) return await parts.attestation.verifyWorkload(...args);
  } catch (error) {
    if (error instanceof ChainError) {
      const reason = `it cannot judge the workload now: ${error.message}`;
      throw new CallError({ code: "node.unavailable", reason }, reason, { cause: error });
    }
    if (!(error instanceof QuoteError)) throw error;
    const reason = error.message;
    throw new CallError({ code: "command.denied", reason }, reason, { cause: error });
  }
  const reason = `it cannot verify quotes yet: the node waits for ${waitingFor}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}
