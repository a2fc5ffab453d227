/**
 * The documents that a quote is checked against: which TCB levels are acceptable, and which enclave may sign quotes.
 * They are issued on request, are valid for thirty days, and are signed by the development root's TCB signer.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4
 */
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { CollateralFault } from "../faults.ts";
import { signP256 } from "../keys/p256.ts";
import { fmspc, pceId, pceSvn } from "../pki/device.ts";
import type { Authorities } from "../pki/party.ts";
import { quotingEnclave } from "../quote/signer.ts";
import { toEarlyLevels } from "./earlyLevels.ts";
import {
  defaultModel,
  type IntelLevels,
  type IntelModel,
  intelLevels,
  type PlatformLevel,
} from "./intelLevels.ts";
import { tcbInfoText } from "./tcbInfo.ts";

export type Validity = { readonly issueDate: Date; readonly nextUpdate: Date };

const hourMs = 60 * 60 * 1000;
const dayMs = 24 * hourMs;
const validityMs = 30 * dayMs;
const tcbDate = "2024-03-13T00:00:00Z";
const evaluationDataNumber = 17;
/** Made up: Intel has no advisory of this name. */
const advisoryIds = ["SIMULATED-SA-00001"];

/**
 * The validity starts one hour before the current full hour. That tolerates clock skew, and requests within the same
 * hour get the same document.
 */
export function validityAt(now: Date, faults: readonly CollateralFault[]): Validity {
  const previousHourMs = Math.floor(now.getTime() / hourMs) * hourMs - hourMs;
  const issuedAtMs = faults.includes("expired-collateral")
    ? previousHourMs - 2 * validityMs
    : previousHourMs;
  const lifeMs = faults.includes("expiring") ? 3 * hourMs : validityMs;
  return { issueDate: new Date(issuedAtMs), nextUpdate: new Date(issuedAtMs + lifeMs) };
}

/**
 * TCB info for the simulated processor model, with the levels that Intel published for a real model.
 * @param isEarly whether `update=early` was requested
 * @returns JSON text
 */
export function tcbInfo(
  validity: Validity,
  faults: readonly CollateralFault[],
  tcbModel: IntelModel = defaultModel,
  isEarly = false,
): string {
  const standard: IntelLevels = intelLevels[tcbModel];
  const published = isEarly ? toEarlyLevels(standard, validity.issueDate, faults) : standard;
  const platform = platformLevels(published.platform, faults);
  const model = { fmspc: upperHex(fmspc), pceId: upperHex(pceId) };
  return tcbInfoText(model, { ...published, ...formatValidity(validity), platform });
}

/** Identity of the enclave that signs quotes, version 2. @returns JSON text */
export function enclaveIdentity(validity: Validity): string {
  return JSON.stringify({
    id: "TD_QE",
    version: 2,
    ...formatValidity(validity),
    tcbEvaluationDataNumber: evaluationDataNumber,
    miscselect: "00000000",
    miscselectMask: "FFFFFFFF",
    attributes: "11000000000000000000000000000000",
    attributesMask: "FBFFFFFFFFFFFFFF0000000000000000",
    mrsigner: upperHex(quotingEnclave.mrSigner),
    isvprodid: quotingEnclave.productId,
    tcbLevels: [{ tcb: { isvsvn: quotingEnclave.svn - 2 }, tcbDate, tcbStatus: "UpToDate" }],
  });
}

/**
 * The body of a response. Clients serialise `document` again before they verify it, and must get exactly the signed
 * bytes. So the text from `JSON.stringify` is inserted unchanged.
 */
export function signedBody(name: string, document: string, authorities: Authorities): string {
  const signature = signP256(utf8ToBytes(document), authorities.tcbSigner.secret);
  return `{"${name}":${document},"signature":"${bytesToHex(signature)}"}`;
}

/**
 * A platform's TCB level is the first level in the list whose requirements it meets. To make the platform out of date,
 * the list starts with a newer level, whose updates the platform lacks.
 */
function platformLevels(
  published: readonly PlatformLevel[],
  faults: readonly CollateralFault[],
): readonly PlatformLevel[] {
  const [currentLevel] = published;
  const isRevoked = faults.includes("tcb-revoked");
  if (currentLevel === undefined || (!isRevoked && !faults.includes("out-of-date")))
    return published;
  const status = isRevoked ? "Revoked" : "OutOfDate";
  return [
    { ...currentLevel, pce: pceSvn + 1 },
    { ...currentLevel, pce: pceSvn, status, advisoryIds },
  ];
}

function formatValidity(validity: Validity): Readonly<Record<"issueDate" | "nextUpdate", string>> {
  const formatDate = (date: Date): string => date.toISOString().replace(/\.\d+Z$/, "Z");
  return { issueDate: formatDate(validity.issueDate), nextUpdate: formatDate(validity.nextUpdate) };
}

function upperHex(bytes: Uint8Array): string {
  return bytesToHex(bytes).toUpperCase();
}
