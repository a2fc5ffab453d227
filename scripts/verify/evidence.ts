/**
 * Appraises a member's response to `GET /attestation?nonce=`, by the same rules that nodes use.
 *
 * Everything that the response claims is compared with the contract as read here, with the root and the policy that the
 * caller chose, and with the caller's nonce. If a member relays another member's response, or an old response, the
 * quote lacks the member's wallet or this nonce.
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import { ChainError } from "../../node/src/chain/errors.ts";
import type { BootProof } from "../../node/src/runtime/attestation.ts";
import {
  admissionChecks,
  type Evidence,
  machineChecks,
  platformChecks,
  type Reference,
} from "../../node/src/tee/appraise.ts";
import type { Check } from "../../node/src/tee/check.ts";
import { checkCollateral } from "../../node/src/tee/collateral/collateral.ts";
import { readEventLog } from "../../node/src/tee/eventLog.ts";
import { formatCertificateName } from "../../node/src/tee/quote/certificates.ts";
import {
  chainCheck,
  expectPck,
  verifyChainOfTrust,
} from "../../node/src/tee/quote/chainOfTrust.ts";
import { type Pck, readPck } from "../../node/src/tee/quote/pck.ts";
import { parseQuote, QuoteError } from "../../node/src/tee/quote/quote.ts";
import type { TcbState } from "../../node/src/tee/quote/tcbLevels.ts";
import { parseEvidence } from "../../node/src/tee/verifyBoot.ts";
import { checkBinding, checkBlock } from "./binding.ts";
import type { AttestationPolicy, PresentedEvidence } from "./evidenceTypes.ts";
import {
  asUnjudged,
  callerCheckName,
  type Finding,
  failed,
  type Group,
  type MissingEvidence,
  ok,
  skipped,
  toFinding,
} from "./finding.ts";

/** The policy for a quote over any text. */
export type QuotePolicy = Omit<AttestationPolicy, "cluster" | "head" | "blockAt" | "maxAgeMs">;

export type Appraisal = {
  readonly findings: readonly Finding[];
  /** null if the proof could not be parsed. */
  readonly proof: BootProof | null;
  /** Name of the root at the end of the quote's certificate chain; null: there are no certificates. */
  readonly ownRoot: string | null;
};

export async function appraise(
  presented: PresentedEvidence,
  attestationPolicy: AttestationPolicy,
): Promise<Appraisal> {
  const evidence = tryParseEvidence(presented.response);
  if (evidence instanceof QuoteError) return unreadable(evidence);
  const trust = await checkChainOfTrust(evidence, attestationPolicy);
  const findings = [
    ...trust.findings,
    ...toGroupedFindings(platformChecks(evidence)),
    ...(await checkAdmission(
      evidence,
      trust.state,
      presented.member,
      attestationPolicy,
      (reference) => admissionChecks(evidence, reference),
    ).catch((error: unknown) => describeUnreadChain("chain", error))),
    ...checkBinding(evidence, presented, attestationPolicy),
    ...(await checkBlock(evidence.proof, attestationPolicy).catch((error: unknown) =>
      describeUnreadChain("members", error),
    )),
  ];
  return { findings, proof: evidence.proof, ownRoot: findRootName(evidence.pck) };
}

function describeUnreadChain(missing: MissingEvidence, error: unknown): readonly Finding[] {
  if (!(error instanceof ChainError)) throw error;
  const mismatch = { expected: "a chain that can be read", actual: error.message };
  return [asUnjudged(missing, failed(trustGroup, "examination", mismatch))];
}

/** A quote over something other than the member's identity. */
export type MemberQuote = {
  readonly member: PresentedEvidence["member"];
  /** Lower-case hex. */
  readonly quote: string;
  readonly eventLog: string;
};

/**
 * Appraises a quote without a boot proof. It must come from the machine that the contract lists for this member, and
 * that machine must run what the contract allows.
 *
 * @throws QuoteError if the quote or event log cannot be parsed; ChainError if the contract cannot be read
 */
export async function appraiseQuote(
  { member, quote: hex, eventLog }: MemberQuote,
  attestationPolicy: QuotePolicy,
): Promise<{ readonly findings: readonly Finding[]; readonly reportData: string }> {
  const quote = parseQuote(hexToBytes(hex));
  const evidence = { quote, pck: readPck(quote), log: readEventLog(eventLog) };
  const trust = await checkChainOfTrust(
    { proof: { quote: hex }, pck: evidence.pck },
    attestationPolicy,
  );
  const findings = [
    ...trust.findings,
    ...toGroupedFindings(platformChecks(evidence)),
    ...(await checkAdmission(evidence, trust.state, member, attestationPolicy, (reference) =>
      machineChecks(evidence, reference),
    )),
  ];
  return { findings, reportData: quote.reportData };
}

/** The findings for a member without evidence: every check that would have been made. */
export function missingEvidenceFindings(reason: string): readonly Finding[] {
  const mismatch = { expected: "a response to GET /attestation", actual: reason };
  return [
    asUnjudged("members", failed(trustGroup, "attestation", mismatch)),
    ...skipEvidenceChecks(reason),
  ];
}

function unreadable({ message }: QuoteError): Appraisal {
  const mismatch = { expected: "a proof with a TDX quote and its event log", actual: message };
  const findings = [failed(trustGroup, "attestation", mismatch), ...skipEvidenceChecks(message)];
  return { findings, proof: null, ownRoot: null };
}

function skipEvidenceChecks(reason: string): readonly Finding[] {
  return [
    skipped(trustGroup, chainCheck, reason),
    skipped("measurements", "compose hash", reason),
    skipped("freshness", "nonce", reason),
  ];
}

function tryParseEvidence(response: unknown): Evidence | QuoteError {
  try {
    return parseEvidence(response as BootProof);
  } catch (error) {
    if (error instanceof QuoteError) return error;
    throw error;
  }
}

type Trust = { readonly findings: readonly Finding[]; readonly state: TcbState | null };

async function checkChainOfTrust(
  { proof, pck }: { readonly proof: Pick<BootProof, "quote">; readonly pck: Pck },
  { root, nowMs, collateralFor, collateralGraceMs = 0 }: QuotePolicy,
): Promise<Trust> {
  try {
    // Check the certificate before requesting collateral, because a forged quote could name any processor model.
    expectPck(pck, root);
    const collateral = await collateralFor(pck);
    const checked = checkCollateral(collateral, root);
    const { validToMs } = checked;
    const atMs = nowMs <= validToMs + collateralGraceMs ? Math.min(nowMs, validToMs) : nowMs;
    const request = { quote: proof.quote, collateral, checked, root: root.x509.toString(), atMs };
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
    const trust = untrusted({ check: "collateral", expected, actual: error.message });
    if (fault.code !== "quote.unverifiable") return trust;
    return { ...trust, findings: trust.findings.map((each) => asUnjudged("collateral", each)) };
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
  const skippedFindings =
    check === chainCheck
      ? []
      : [skipped(trustGroup, chainCheck, `because the ${check} check failed`)];
  return { findings: [finding, ...skippedFindings], state: null };
}

async function checkAdmission(
  { log, pck }: Pick<Evidence, "log" | "pck">,
  trust: TcbState | null,
  member: PresentedEvidence["member"],
  { readAdmission, policy, composeHashes, nowMs }: QuotePolicy,
  buildChecks: (reference: Reference) => readonly Check[],
): Promise<readonly Finding[]> {
  const { composeHash, osImageHash } = log.facts;
  const { deviceId } = pck;
  // If the compose hash event is missing, query a hash of zeros, which the contract never allows. The missing event is
  // reported by its name.
  const request = { composeHash: composeHash ?? "00".repeat(32), deviceId, osImageHash };
  const checks = buildChecks({
    trust: trust ?? { tcbStatus: "unknown", advisoryIds: [] },
    admission: await readAdmission(request),
    record: { instanceId: member.instanceId },
    policy,
    nowMs,
  });
  const expected = composeHashes.join(" or ");
  const callerCheck = {
    name: callerCheckName,
    ok: composeHashes.includes(composeHash ?? ""),
    expected,
    actual: composeHash ?? "none",
  };
  const allChecks = composeHashes.length === 0 ? checks : [...checks, callerCheck];
  return toGroupedFindings(allChecks).map((finding) =>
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
  "service TDs": trustGroup,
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
