/**
 * Reads a TDX quote, version 4 or 5, without verifying any signature. A machine can switch to version 5 while it
 * runs, for example when its host updates the TDX module.
 *
 * @see Intel TDX DCAP quoting library, "Quote Format", versions 4 and 5
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import { ClusterError } from "../../errors.ts";
import type { QuoteFault } from "../../runtime/attestation.ts";

export class QuoteError extends ClusterError<QuoteFault> {}

/** Hex is lower-case without 0x. */
export type Quote = {
  /** The form of the TD report: 2, 3 or 4. A quote of version 4 always has the first form. */
  readonly bodyType: number;
  /** 16 bytes: the vendor of the quoting enclave (QE), which signed the quote. */
  readonly qeVendorId: string;
  /** 16 bytes: the versions of the TDX module and its loader when the machine was launched. */
  readonly teeTcbSvn: string;
  /** 48 bytes each: the TDX module, and its signer, where zeros mean Intel. */
  readonly mrSeam: string;
  readonly mrSignerSeam: string;
  /** 8 bytes. */
  readonly seamAttributes: string;
  /** 8 bytes. If bit 0 is set, this is a debug TD, whose memory the host can read. */
  readonly tdAttributes: string;
  /** 48 bytes each. */
  readonly mrTd: string;
  readonly mrConfigId: string;
  readonly mrOwner: string;
  readonly mrOwnerConfig: string;
  readonly rtmrs: readonly [string, string, string, string];
  /** 64 bytes, chosen by the enclave. */
  readonly reportData: string;
  /** Like `teeTcbSvn`, at the time of the quote. Null in a TDX 1.0 report, like `mrServiceTd`. */
  readonly teeTcbSvn2: string | null;
  /** 48 bytes: the hash of the service TDs that are bound to this machine. Zeros mean none. */
  readonly mrServiceTd: string | null;
  /** Header and TD report, which the signature covers. */
  readonly signedBytes: Uint8Array;
  /** Signature, attestation key and certificates, without the padding after them. */
  readonly authData: Uint8Array;
};

const quoteBytesMax = 20_480;
const headerLength = 48;
const basicReportLength = 584;
/** The reports of TDX 1.0, of TDX 1.5, and the extended report of TDX 1.5. Each appends fields to the previous one. */
const reportLengthsByBodyType = new Map([
  [2, basicReportLength],
  [3, 648],
  [4, 885],
]);
const ecdsaP256 = 2;
const tdx = 0x81;

/**
 * @param bytes the raw quote, at most 20 KiB; zeros after its end are
 * accepted, as real quotes have them
 * @throws QuoteError quote.malformed
 */
export function parseQuote(bytes: Uint8Array): Quote {
  const { length } = bytes;
  expectLength(bytes, headerLength + basicReportLength + 4);
  if (length > quoteBytesMax) {
    throw malformed(`it has ${length} bytes, at most ${quoteBytesMax} expected`);
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  const { bodyType, reportOffset, reportLength } = locateReport(view);
  expectField("attestation key type", view.getUint16(2, true), ecdsaP256);
  expectField("TEE type", view.getUint32(4, true), tdx);

  const signedLength = reportOffset + reportLength;
  const authOffset = signedLength + 4;
  expectLength(bytes, authOffset);
  const authLength = view.getUint32(signedLength, true);
  if (authLength > length - authOffset) {
    throw malformed(`its signature should have ${authLength} bytes, got ${length - authOffset}`);
  }
  if (bytes.subarray(authOffset + authLength).some((byte) => byte !== 0)) {
    throw malformed("bytes other than zero follow its signature");
  }

  const report = bytes.subarray(reportOffset, signedLength);
  const hexAt = (offset: number, size: number) =>
    bytesToHex(report.subarray(offset, offset + size));
  const isTdx15 = bodyType > 2;
  return {
    bodyType,
    qeVendorId: bytesToHex(bytes.subarray(12, 28)),
    teeTcbSvn: hexAt(0, 16),
    mrSeam: hexAt(16, 48),
    mrSignerSeam: hexAt(64, 48),
    seamAttributes: hexAt(112, 8),
    tdAttributes: hexAt(120, 8),
    mrTd: hexAt(136, 48),
    mrConfigId: hexAt(184, 48),
    mrOwner: hexAt(232, 48),
    mrOwnerConfig: hexAt(280, 48),
    rtmrs: [hexAt(328, 48), hexAt(376, 48), hexAt(424, 48), hexAt(472, 48)],
    reportData: hexAt(520, 64),
    teeTcbSvn2: isTdx15 ? hexAt(584, 16) : null,
    mrServiceTd: isTdx15 ? hexAt(600, 48) : null,
    signedBytes: bytes.slice(0, signedLength),
    authData: bytes.slice(authOffset, authOffset + authLength),
  };
}

/** In version 4, the TD report follows the header. In version 5, the report's type and size come first. */
function locateReport(view: DataView) {
  const version = view.getUint16(0, true);
  if (version === 4)
    return { bodyType: 2, reportOffset: headerLength, reportLength: basicReportLength };
  if (version !== 5) throw malformed(`its version is ${version}, 4 or 5 expected`);
  const bodyType = view.getUint16(headerLength, true);
  const reportLength = reportLengthsByBodyType.get(bodyType);
  if (reportLength === undefined) {
    throw malformed(`its body type is ${bodyType}, 2, 3 or 4 expected`);
  }
  expectField("body size", view.getUint32(headerLength + 2, true), reportLength);
  return { bodyType, reportOffset: headerLength + 6, reportLength };
}

function expectLength({ length }: Uint8Array, lengthMin: number): void {
  if (length < lengthMin) throw malformed(`it has ${length} bytes, at least ${lengthMin} expected`);
}

function expectField(name: string, actual: number, expected: number): void {
  if (actual !== expected) throw malformed(`its ${name} is ${actual}, ${expected} expected`);
}

/** @param reason a clause that follows "not a TDX quote:" in the message */
export function malformed(reason: string): QuoteError {
  return new QuoteError({ code: "quote.malformed", reason }, `not a TDX quote: ${reason}`);
}

/** The quote could not be verified, for a reason that does not lie in the quote itself. */
export function unverifiable(reason: string): QuoteError {
  return new QuoteError(
    { code: "quote.unverifiable", reason },
    `the quote could not be verified: ${reason}`,
  );
}

/**
 * @param check for example "compose hash", or "TD attributes"
 * @param values.actual completes "the quote's compose hash is …", so a clause belongs in brackets
 */
export function rejected(check: string, values: { expected: string; actual: string }): QuoteError {
  const { expected, actual } = values;
  const verb = /[^u]s$/.test(check) ? "are" : "is";
  return new QuoteError(
    { code: "quote.rejected", check, expected, actual },
    `the quote's ${check} ${verb} ${actual}, expected ${expected}`,
  );
}
