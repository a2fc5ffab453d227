/**
 * Appraises the evidence of one boot: compares every claim with what this cluster accepts.
 *
 * It is pure, so anyone can check a cluster from outside with the same code and evidence.
 *
 * @see RFC 9334 (RATS), appraisal of evidence
 */
import type { Admission, Appraisal, BootProof } from "../runtime/attestation.ts";
import { type Check, check } from "./check.ts";
import type { EventLog } from "./eventLog.ts";
import { type KeyKind, keyChecks } from "./keyProof.ts";
import type { OsMeasurements } from "./osMeasurements.ts";
import type { Pck } from "./quote/pck.ts";
import { type Quote, QuoteError } from "./quote/quote.ts";
import type { TcbState } from "./quote/tcbLevels.ts";
import { tdAttributeChecks } from "./quote/tdAttributes.ts";

export type Policy = {
  /** The accepted TCB statuses, by Intel's names. */
  readonly tcbStatusesAllowed: readonly string[];
  /** How long a platform is still accepted after Intel has raised the TCB level; 0 for no grace period. */
  readonly tcbGraceMs: number;
  /** If empty, any image is accepted for which dstack's KMS has released keys. */
  readonly osMeasurements: readonly OsMeasurements[];
};

/** The contract's record of the member that presents a boot. */
export type MemberOnRecord = {
  /** 20 bytes, lower-case hex. */
  readonly instanceId: string;
};

/** The wallet that signed, and dstack's proof of which app and instance the wallet belongs to. */
export type Presented = Pick<BootProof, "wallet" | "keyProof">;
export type Evidence<Proof = BootProof> = {
  readonly proof: Proof;
  readonly quote: Quote;
  readonly pck: Pck;
  readonly log: EventLog;
};
/** The values with which evidence is compared. */
export type Reference = {
  readonly trust: TcbState;
  readonly admission: Admission;
  readonly record: MemberOnRecord;
  readonly policy: Policy;
  /** Milliseconds since the Unix epoch. */
  readonly nowMs: number;
  /** The kind of key from which the wallet was derived; a node's by default. */
  readonly kind?: KeyKind;
};

/**
 * Checks that need only the quote and its event log.
 *
 * @param quote.mrConfigId version 1 contains the compose hash; other versions are shown, but not checked
 */
export function platformChecks({ quote, log }: Pick<Evidence, "quote" | "log">): readonly Check[] {
  return [
    check("QE vendor", intelVendorId, quote.qeVendorId),
    // All zeros means that Intel signed the module. A module from any other signer is a development build.
    check("TDX module's signer", zeros(48), quote.mrSignerSeam),
    ...tdAttributeChecks(quote.tdAttributes),
    // A service TD, such as the one for migration, can export the machine's memory.
    ...(quote.mrServiceTd === null ? [] : [check("service TDs", zeros(48), quote.mrServiceTd)]),
    digestCheck(log),
    ...log.rtmrs.map((replayed, register) =>
      // The register is signed, so in case of a difference the event log is wrong.
      check(`event log, RTMR${register}`, quote.rtmrs[register] ?? "", replayed),
    ),
    factCheck("compose hash event", log.facts.composeHash),
    factCheck("app id event", log.facts.appId),
    factCheck("instance id event", log.facts.instanceId),
    configCheck(quote.mrConfigId, log.facts.composeHash ?? ""),
  ];
}

/** Compares the quote with the contract, the policy and the state of the platform. */
export function admissionChecks(
  evidence: Evidence<Presented>,
  reference: Reference,
): readonly Check[] {
  const { proof, log } = evidence;
  const { appId, kmsRoot, laterKmsRoots, appEpochs } = reference.admission;
  return [
    ...machineChecks(evidence, reference),
    ...keyChecks(proof.keyProof, {
      wallet: proof.wallet,
      instanceId: log.facts.instanceId ?? "",
      appId,
      kmsRoot,
      laterKmsRoots,
      appEpochs,
      kind: reference.kind ?? "node",
    }),
  ];
}

/** Like `admissionChecks`, for a quote that does not prove any keys. */
export function machineChecks(
  { quote, pck, log }: Pick<Evidence, "quote" | "pck" | "log">,
  reference: Reference,
): readonly Check[] {
  const { trust, admission, record, policy } = reference;
  const { composeHash, appId, instanceId, osImageHash } = log.facts;
  return [
    tcbStatusCheck(reference),
    ruleCheck(
      "TCB status by contract",
      trust.tcbStatus,
      admission.tcbUpToDateRequired ? "UpToDate" : "any",
      !admission.tcbUpToDateRequired || trust.tcbStatus === "UpToDate",
    ),
    ruleCheck(
      "compose hash",
      composeHash,
      "one that the contract allows",
      admission.composeHashAllowed,
    ),
    check("app id", admission.appId, appId ?? "none"),
    check("instance id", record.instanceId, instanceId ?? "none"),
    ruleCheck(
      "OS image",
      osImageHash,
      admission.osImagesRestricted ? "one that the contract allows" : "any",
      admission.osImageAllowed && (osImageHash !== null || !admission.osImagesRestricted),
    ),
    ruleCheck("device", pck.deviceId, "one that the contract allows", admission.deviceAllowed),
    measurementCheck(quote, policy.osMeasurements),
  ];
}

export const tcbCheck = "TCB status";

function tcbStatusCheck(reference: Reference): Check {
  const { tcbStatus } = reference.trust;
  const statuses = reference.policy.tcbStatusesAllowed;
  const expected = statuses.join(" or ");
  const graceEndsMs = findTcbGraceEndMs(reference);
  if (graceEndsMs === null) {
    return ruleCheck(tcbCheck, tcbStatus, expected, statuses.includes(tcbStatus));
  }
  const isInGrace = reference.nowMs < graceEndsMs;
  const grace = `the grace period ${isInGrace ? "ends" : "ended"} at ${new Date(graceEndsMs).toISOString()}`;
  return ruleCheck(tcbCheck, `${tcbStatus} (${grace})`, expected, isInGrace);
}

/** @returns null if the platform needs no grace period, or gets none */
function findTcbGraceEndMs({ trust, policy }: Reference): number | null {
  const { tcbStatusesAllowed: statuses, tcbGraceMs } = policy;
  const { tcbStatus, missedUpdate } = trust;
  if (statuses.includes(tcbStatus) || missedUpdate === undefined || tcbGraceMs === 0) return null;
  if (!statuses.includes(missedUpdate.statusIfUpdated)) return null;
  return missedUpdate.requiredFromMs + tcbGraceMs;
}

export function toAppraisal(
  { log, pck }: Pick<Evidence, "log" | "pck">,
  reference: Reference,
): Appraisal {
  const { composeHash, appId, instanceId, osImageHash } = log.facts;
  if (composeHash === null || appId === null || instanceId === null) {
    throw new QuoteError(
      { code: "quote.malformed", reason: "its event log names no application" },
      "not appraised: the quote's event log names no application",
    );
  }
  const { deviceId } = pck;
  const { tcbStatus, advisoryIds } = reference.trust;
  const appraisal = {
    composeHash,
    appId,
    instanceId,
    osImageHash,
    deviceId,
    tcbStatus,
    advisoryIds,
  };
  const tcbGraceEndsMs = findTcbGraceEndMs(reference);
  return tcbGraceEndsMs === null ? appraisal : { ...appraisal, tcbGraceEndsMs };
}

const intelVendorId = "939a7233f79c4ca9940a0db3957f0607";
const zeros = (bytes: number): string => "00".repeat(bytes);

function ruleCheck(name: string, actual: string | null, expected: string, ok: boolean): Check {
  return { name, ok, expected, actual: actual ?? "none" };
}

function factCheck(name: string, value: string | null): Check {
  return ruleCheck(
    name,
    value,
    "an event of the right length, logged before the system-ready event",
    value !== null,
  );
}

function digestCheck({ wrongDigest }: EventLog): Check {
  if (wrongDigest === null)
    return check(
      "event log, digests",
      "each digest matches its event",
      "each digest matches its event",
    );
  const { event, expected, actual } = wrongDigest;
  return check("event log, digests", `${expected} for ${event}`, actual);
}

/**
 * Version 1 of the MR config id consists of the byte 01, the compose hash, and zeros. Older machines leave the field
 * empty, and newer machines include more in the hash.
 */
function configCheck(mrConfigId: string, composeHash: string): Check {
  const version = mrConfigId.slice(0, 2);
  if (version === "01") return check("MR config id", `01${composeHash}${zeros(15)}`, mrConfigId);
  const description =
    mrConfigId === zeros(48) ? "empty" : `version ${version}, not checked: ${mrConfigId}`;
  return ruleCheck(
    "MR config id",
    description,
    "empty, version 1 with the compose hash, or another version (not checked)",
    true,
  );
}

function measurementCheck(quote: Quote, accepted: readonly OsMeasurements[]): Check {
  const { mrTd, rtmrs } = quote;
  const matchingImage = accepted.find(
    (image) =>
      image.mrTd === mrTd &&
      (image.rtmr0 ?? rtmrs[0]) === rtmrs[0] &&
      image.rtmr1 === rtmrs[1] &&
      image.rtmr2 === rtmrs[2],
  );
  const actual = `MRTD ${mrTd}, RTMR0 ${rtmrs[0]}, RTMR1 ${rtmrs[1]}, RTMR2 ${rtmrs[2]}`;
  if (accepted.length === 0) return ruleCheck("OS measurements", actual, "any", true);
  const names = accepted.map(({ name }) => name).join(" or ");
  return ruleCheck("OS measurements", actual, `those of ${names}`, matchingImage !== undefined);
}
