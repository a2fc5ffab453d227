import type { ClusterChain } from "../chain/chain.ts";
import { ChainError } from "../chain/errors.ts";
import type { Attestation } from "../runtime/api/evidence.ts";
import type { AdmittedWorkload, VerifyWorkload } from "../runtime/attestation.ts";
import { CallError } from "../runtime/calls/calls.ts";
import type { WorkloadReads } from "../runtime/contract/workloadReads.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import {
  canReadChain,
  findChainProblem,
  type MemberParts,
  type NodeState,
} from "../runtime/nodeState.ts";
import { ownCheckpoints } from "../runtime/proofs/receipts.ts";
import { listChainDeadlines } from "../runtime/report/deadlines.ts";
import { readOsRegisters, recordOsRegistersService } from "../stateMachine/osRegisters.ts";
import type { OsRecord } from "../tee/appOs.ts";
import { type AttestationServices, openAttestation } from "../tee/attestation.ts";
import { createPresenter } from "../tee/own/present.ts";
import { QuoteError } from "../tee/quote/quote.ts";
import type { NodeEnclave } from "./enclave.ts";
import type { NodeContext } from "./nodeContext.ts";
import type { Knowledge } from "./storedView.ts";

export type NodeAttestation = AttestationServices & MemberParts["attestation"];

const pccsOutageImpact =
  "revocations are not seen, and no quote is accepted once the cached collateral and COLLATERAL_GRACE_MS have expired";

/** Proves this boot to members and clients, and verifies the proofs that they present. */
export function startAttestation(
  { config, files, identity, tlsKey, nodeState, signatures, log, metrics, signal }: NodeContext,
  enclave: NodeEnclave,
  chain: ClusterChain,
  member: Member,
  { timeMsMin, viewLagMs, admissions, fetchStatements }: Knowledge,
  workloadReads: WorkloadReads,
  service: Pick<NodeApi, "command">,
): NodeAttestation {
  const { tcbStatusesAllowed, tcbGraceMs } = config;
  let ownProblem: string | null = null;
  let isOwnProofRefused = false;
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
    grants: member.grants,
    workloadReads,
    osRecord: openOsRecord(member, service),
    bootsInUse: member.bootsInUse,
    viewLagMs,
    admissions,
    fetchStatements,
    onOwnProof: (problem, isRefused) => {
      ownProblem = problem;
      isOwnProofRefused = isRefused;
      if (problem === null) endOwnAttestation();
    },
    onCollateral: nodeState.dependencies.add("PCCS", pccsOutageImpact),
    log: log.child({ part: "attestation" }),
    count: metrics.count,
    signal,
  });
  const present = createPresenter({
    cluster: { chainId: chain.chainId, contract: chain.contract },
    enclave: { ...enclave, quote: (reportData) => enclave.quoteInTurn("/attestation", reportData) },
    grace: { chainMs: config.chainGraceMs, collateralMs: config.collateralGraceMs },
    prove: attestation.prove,
    collateralFor: attestation.collateralFor,
    ownCheckpoints: () => ownCheckpoints(member.runner.replica()),
  });
  return {
    ...attestation,
    present,
    findOwnProblem: () => ownProblem,
    isOwnProofRefused: () => isOwnProofRefused,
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

function openOsRecord({ replicated }: Member, service: Pick<NodeApi, "command">): OsRecord {
  return {
    read: (image) => replicated.read((_store, _moment, lookup) => readOsRegisters(lookup, image)),
    async add(command) {
      const request = {
        service: recordOsRegistersService,
        command: JSON.stringify(command),
        caller: null,
        idempotencyKey: null,
      };
      await service.command(request, true);
    },
  };
}

/** @throws CallError node.unavailable while the node cannot make a quote yet */
export async function getAttestation(
  { parts, waitingFor }: NodeState,
  nonce: string | null,
): Promise<Attestation> {
  if (parts !== null) return await parts.attestation.present(nonce);
  throw unavailable(`there is no quote yet: the node waits for ${waitingFor}`);
}

/** @throws CallError command.denied if there is evidence against the workload; node.unavailable if evidence is missing */
export async function admitWorkload(
  nodeState: NodeState,
  ...[proof, isUser]: Parameters<VerifyWorkload>
): Promise<AdmittedWorkload> {
  const { parts, member, waitingFor } = nodeState;
  if (parts === null || member === null)
    throw unavailable(`it cannot verify quotes yet: the node waits for ${waitingFor}`);
  const endedGrace = member.describeEndedGrace();
  if (endedGrace !== null) throw unavailable(endedGrace);

  async function judgeUser(user: string): Promise<boolean> {
    const isKnown = await isUser(user);
    if (isKnown || canReadChain(nodeState)) return isKnown;
    throw unavailable(`this member cannot read the chain, which may have a new grant for ${user}`);
  }

  try {
    return await parts.attestation.verifyWorkload(proof, judgeUser);
  } catch (error) {
    if (!(error instanceof ChainError || error instanceof QuoteError)) throw error;
    const reason = error.message;
    if (error instanceof ChainError || error.fault.code === "quote.unverifiable")
      throw unavailable(`it cannot judge the workload now: ${reason}`, { cause: error });
    throw new CallError({ code: "command.denied", reason }, reason, { cause: error });
  }
}

function unavailable(reason: string, options?: ErrorOptions): CallError {
  return new CallError({ code: "node.unavailable", reason }, reason, options);
}
