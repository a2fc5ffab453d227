/**
 * Verifies a node before it gets a secret. Its quote must bind the TLS key to a wallet from the contract's KMS,
 * and to code, an OS image and a device that the contract allows. The node needs no chain, token or quorum for that.
 */

import { z } from "zod";
import type { MemberId } from "../../node/src/consensus/state/ids.ts";
import { tcbGrace } from "../../node/src/runtime/attestation.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { logsAttestationPath, noCluster } from "../../node/src/runtime/report/memberLog.ts";
import { readEventLog } from "../../node/src/tee/eventLog.ts";
import { get, memberUrl, parseResponse, UnavailableError } from "../clusterAccess/request.ts";
import { describeError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { checkChannel } from "./channel.ts";
import { createCollateralSource } from "./collateral.ts";
import type { Contract } from "./contract.ts";
import { appraise } from "./evidence.ts";
import type { AttestationPolicy } from "./evidenceTypes.ts";
import { judge } from "./finding.ts";
import type { Trust } from "./findTarget.ts";
import { attestationSchema, createNodeClient } from "./node.ts";
import type { VerifyOptions } from "./options.ts";

/** The wallet and the instance are checked if they are known. */
export type ExpectedMember = {
  readonly url: string;
  readonly wallet?: string | undefined;
  readonly instanceId?: string | undefined;
};

type Sources = {
  readonly options: VerifyOptions;
  readonly contract: Contract;
  readonly trust: Trust;
};

const proofSchema = z.looseObject({ wallet: z.string(), tlsKey: z.string(), eventLog: z.string() });

/**
 * @returns the pin of the node's TLS key
 * @throws UnavailableError if the node cannot be judged now; Error if it fails a check
 */
export async function verifyEnclave(
  expected: ExpectedMember,
  sources: Sources,
  secret = "the password",
): Promise<string> {
  const { url } = expected;
  const { proof, peer } = await fetchProof(url, sources.options.timeoutMs);
  const member = {
    id: (expected.wallet ?? proof.wallet) as MemberId,
    instanceId: expected.instanceId ?? readEventLog(proof.eventLog).facts.instanceId ?? "",
  };
  const presented = { member, nonce: "00".repeat(32), response: proof };
  const { findings } = await appraise(presented, await buildPolicy(url, sources));
  const channel = checkChannel(proof.tlsKey, [peer]);
  const problems = [...findings, channel]
    .filter(({ result }) => result === "failed")
    .map((finding) => `${finding.check}: expected ${finding.expected}, got ${finding.actual}`);
  if (channel.result === "skipped") problems.push(channel.actual);
  if (problems.length === 0) return channel.actual;
  const outcome = `so ${secret} was not sent: ${problems.join("; ")}`;
  if (channel.result === "ok" && judge(findings) === "unjudged")
    throw new UnavailableError(`${url} cannot be verified, ${outcome}`, { hasResponded: true });
  throw new Error(`${url} fails verification, ${outcome}`);
}

async function fetchProof(url: string, timeoutMs: number) {
  const proofUrl = memberUrl(url, logsAttestationPath);
  const { status, text, peer } = await get(proofUrl, timeoutMs).catch((cause: unknown) => {
    const message = `${url} does not respond: ${describeError(cause)}`;
    throw new UnavailableError(message, { cause, hasResponded: false });
  });
  if (status === 200) return { proof: parseResponse(proofUrl, text, proofSchema), peer };
  const problem = readJson(text, z.object({ detail: z.string() }));
  const detail = problem.ok ? printable(problem.value.detail.slice(0, 500)) : `status ${status}`;
  throw new UnavailableError(`${url} cannot be verified: ${detail}`, { hasResponded: true });
}

async function buildPolicy(url: string, sources: Sources): Promise<AttestationPolicy> {
  const { options, contract, trust } = sources;
  const { block } = await contract.read();
  return {
    cluster: noCluster,
    head: null,
    blockAt: contract.blockAt,
    readAdmission: contract.readAdmission,
    root: trust.root,
    policy: {
      tcbStatusesAllowed: options.tcbPolicy,
      tcbGraceMs: options.tcbGraceDays * tcbGrace.dayMs,
      osMeasurements: trust.osMeasurements,
    },
    composeHashes: options.composeHash,
    maxAgeMs: options.maxAgeMs,
    nowMs: Math.max(Date.now(), block.timestampMs),
    collateralFor: createCollateralLookup(url, sources),
  };
}

/** A node that has not started has no collateral. So the PCCS comes first, and the node's copy covers its outages. */
function createCollateralLookup(
  url: string,
  { options: { pccs, timeoutMs }, trust }: Sources,
): AttestationPolicy["collateralFor"] {
  const fromPccs = createCollateralSource({ ...trust, pccs, timeoutMs })([]);
  return (pck) =>
    fromPccs(pck).catch(async (error: unknown) => {
      const served = await createNodeClient(url, timeoutMs).fetchJson(
        attestationSchema,
        "/attestation",
      );
      const collateral = served.kind === "answer" ? served.value.collateral : null;
      if (collateral == null) throw error;
      return await createCollateralSource({ ...trust, timeoutMs })([collateral])(pck);
    });
}
