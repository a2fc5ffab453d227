/**
 * Appraises a member's response to `GET /attestation?nonce=`, by the node's own rules.
 *
 * Everything that the response claims is compared with the contract as read here, with the root and the policy that the
 * caller chose, and with the caller's nonce. If a member relays another's response, or an old one, the quote lacks its
 * wallet or this nonce.
 */
import { hexToBytes } from "@noble/hashes/utils";
import type { BootProof } from "../../../node/src/runtime/attestation.ts";
import {
  admissionChecks,
  type Evidence,
  machineChecks,
  platformChecks,
  type Reference,
} from "../../../node/src/tee/appraise.ts";
import type { Check } from "../../../node/src/tee/check.ts";
import { readEventLog } from "../../../node/src/tee/eventLog.ts";
import { formatCertificateName } from "../../../node/src/tee/quote/certificates.ts";
import {
  chainCheck,
  expectPck,
  verifyChainOfTrust,
} from "../../../node/src/tee/quote/chainOfTrust.ts";
import { type Pck, readPck } from "../../../node/src/tee/quote/pck.ts";
import { parseQuote, QuoteError } from "../../../node/src/tee/quote/quote.ts";
import type { TcbState } from "../../../node/src/tee/quote/tcbLevels.ts";
import { parseEvidence } from "../../../node/src/tee/verifyBoot.ts";
import { checkBinding } from "./binding.ts";
import type { AttestationPolicy, PresentedEvidence } from "./evidenceTypes.ts";
import { type Finding, failed, type Group, ok, skipped, toFinding } from "./finding.ts";

/** The policy for a quote over any text. */
export type QuotePolicy = Omit<AttestationPolicy, "cluster" | "head" | "blockAt" | "maxAgeMs">;

export type Appraisal = {
  readonly findings: readonly Finding[];
  /** null: it could not be read. */
  readonly proof: BootProof | null;
  /** Name of the root at the end of the quote's certificate chain; null: there are no certificates. */
  readonly ownRoot: string | null;
};

/** @throws ChainError if the contract or a block cannot be read */
export async function appraise(
  presented: PresentedEvidence,
  standards: AttestationPolicy,
): Promise<Appraisal> {
  const evidence = tryParseEvidence(presented.answer);
  if (evidence instanceof QuoteError) return unreadable(evidence);
  const trust = await checkChainOfTrust(evidence, standards);
  const findings = [
    ...trust.findings,
    ...toGroupedFindings(platformChecks(evidence)),
    ...(await checkAdmission(evidence, trust.state, presented.member, standards, (reference) =>
      admissionChecks(evidence, reference),
    )),
    ...(await checkBinding(evidence, presented, standards)),
  ];
  return { findings, proof: evidence.proof, ownRoot: findRootName(evidence.pck) };
}

/** A quote over something other than the member's identity. */
export type MemberQuote = {
  readonly member: PresentedEvidence["member"];
  /** Lower-case hex. */
  readonly quote: string;
  readonly eventLog: string;
};

/**
 * Appraises a quote alone: it must be from the machine that the contract lists for this member, which runs what the
 * contract allows.
 *
 * @throws QuoteError if something cannot be read; ChainError if the contract cannot be
 */
export async function appraiseQuote(
  { member, quote: hex, eventLog }: MemberQuote,
  standards: QuotePolicy,
): Promise<{ readonly findings: readonly Finding[]; readonly reportData: string }> {
  const quote = parseQuote(hexToBytes(hex));
  const evidence = { quote, pck: readPck(quote), log: readEventLog(eventLog) };
  const trust = await checkChainOfTrust({ proof: { quote: hex }, pck: evidence.pck }, standards);
  const findings = [
    ...trust.findings,
    ...toGroupedFindings(platformChecks(evidence)),
    ...(await checkAdmission(evidence, trust.state, member, standards, (reference) =>
      machineChecks(evidence, reference),
    )),
  ];
  return { findings, reportData: quote.reportData };
}

/** The findings for a member without evidence: every check that would have been made. */
export function missingEvidenceFindings(reason: string): readonly Finding[] {
  const none = { expected: "an answer to GET /attestation", actual: reason };
  return [failed(trustGroup, "attestation", none), ...skipEvidenceChecks(reason)];
}

function unreadable({ message }: QuoteError): Appraisal {
  const found = { expected: "a proof with a TDX quote and its event log", actual: message };
  const findings = [failed(trustGroup, "attestation", found), ...skipEvidenceChecks(message)];
  return { findings, proof: null, ownRoot: null };
}

function skipEvidenceChecks(reason: string): readonly Finding[] {
  return [
    skipped(trustGroup, chainCheck, reason),
    skipped("measurements", "compose hash", reason),
    skipped("freshness", "nonce", reason),
  ];
}

function tryParseEvidence(answer: unknown): Evidence | QuoteError {
  try {
    return parseEvidence(answer as BootProof);
  } catch (error) {
    if (error instanceof QuoteError) return error;
    throw error;
  }
}

type Trust = { readonly findings: readonly Finding[]; readonly state: TcbState | null };

async function checkChainOfTrust(
  { proof, pck }: { readonly proof: Pick<BootProof, "quote">; readonly pck: Pck },
  { root, nowMs, collateralFor }: QuotePolicy,
): Promise<Trust> {
  try {
    // This comes before the request for collateral, for which a forged quote could name any model.
    expectPck(pck, root);
    const collateral = await collateralFor(pck);
    const request = { quote: proof.quote, collateral, root: root.x509.toString(), atMs: nowMs };
    const state = await verifyChainOfTrust(request);
    return {
      findings: [ok(trustGroup, chainCheck, `signed, up to ${formatCertificateName(root)}`)],
      state,
    };
  } catch (error) {
    if (!(error instanceof QuoteError)) throw error;
    const { fault } = error;
    if (fault.code === "quote.rejected") return untrusted(fault);
    const expected = "collateral that is signed and valid now";
    return untrusted({ check: "collateral", expected, actual: error.message });
  }
}

function untrusted({
  check,
  ...found
}: {
  check: string;
  expected: string;
  actual: string;
}): Trust {
  const finding = failed(trustGroup, check, found);
  const rest =
    check === chainCheck ? [] : [skipped(trustGroup, chainCheck, `for want of ${check}`)];
  return { findings: [finding, ...rest], state: null };
}

async function checkAdmission(
  { log, pck }: Pick<Evidence, "log" | "pck">,
  trust: TcbState | null,
  member: PresentedEvidence["member"],
  { readAdmission, policy, composeHashes }: QuotePolicy,
  checksBy: (reference: Reference) => readonly Check[],
): Promise<readonly Finding[]> {
  const { composeHash, osImageHash } = log.facts;
  const { deviceId } = pck;
  // The contract never allows a hash of zeros. The missing event is reported by its name.
  const request = { composeHash: composeHash ?? "00".repeat(32), deviceId, osImageHash };
  const checks = checksBy({
    trust: trust ?? { tcbStatus: "unknown", advisoryIds: [] },
    admission: await readAdmission(request),
    record: { instanceId: member.instanceId },
    policy,
  });
  const expected = composeHashes.join(" or ");
  const isExpected = composeHashes.length === 0 || composeHashes.includes(composeHash ?? "");
  const own = {
    name: "compose hash, by caller",
    ok: isExpected,
    expected,
    actual: composeHash ?? "none",
  };
  const all = composeHashes.length === 0 ? checks : [...checks, own];
  return toGroupedFindings(all).map((finding) =>
    trust === null && finding.check.startsWith("TCB status")
      ? skipped(finding.group, finding.check, "unknown without a chain of trust")
      : finding,
  );
}

const trustGroup = "chain of trust";
const groupsByCheck: Readonly<Record<string, Group>> = {
  "QE vendor": trustGroup,
  "TDX module's signer": trustGroup,
  "debug attribute": trustGroup,
  "TD attributes": trustGroup,
  "TCB status": trustGroup,
  "TCB status by contract": trustGroup,
  device: trustGroup,
  "instance id": "roster",
  "derived key": "roster",
  "app key": "roster",
  "KMS root": "roster",
};

function toGroupedFindings(checks: readonly Check[]): readonly Finding[] {
  return checks.map((check) => toFinding(groupsByCheck[check.name] ?? "measurements", check));
}

function findRootName({ chain }: Pck): string | null {
  const subject = chain.at(-1)?.x509.subject ?? "";
  return /^CN=(.*)$/m.exec(subject)?.[1] ?? null;
}
