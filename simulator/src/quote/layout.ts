/**
 * The bytes of a TDX quote, version 4 or 5. All numbers are little-endian.
 *
 * @see Intel TDX DCAP: Quote Generation Library and Quote Verification Library, appendix 3
 */
import { concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

type Registers = readonly [Uint8Array, Uint8Array, Uint8Array, Uint8Array];

/** The TDX module's report on one trust domain. */
export type TdReport = {
  readonly teeTcbSvn: Uint8Array;
  readonly mrSeam: Uint8Array;
  readonly mrSignerSeam: Uint8Array;
  readonly seamAttributes: Uint8Array;
  readonly tdAttributes: Uint8Array;
  readonly xfam: Uint8Array;
  readonly mrtd: Uint8Array;
  readonly mrConfigId: Uint8Array;
  readonly mrOwner: Uint8Array;
  readonly mrOwnerConfig: Uint8Array;
  readonly rtmrs: Registers;
  readonly reportData: Uint8Array;
};

/** The report of TDX 1.0, of TDX 1.5, or the extended report of TDX 1.5. */
export type BodyType = 2 | 3 | 4;
export type Version5Body = {
  readonly type: BodyType;
  /** 16 bytes: the TDX module's current versions. Type 2 lacks this field and the next. */
  readonly teeTcbSvn2: Uint8Array;
  /** 48 bytes. */
  readonly mrServiceTd: Uint8Array;
};

export const reportDataBytes = 64;
/** 16 bytes of the header's user data. The value is easy to recognise. */
export const quotingEnclaveId = utf8ToBytes("dstack-simulator");

const headerBytes = 48;
const reportBytesByBodyType = { 2: 584, 3: 648, 4: 885 };
const signedRegionBytes = 632;
const quoteVersion = 4;
const ecdsaP256KeyType = 2;
const tdxTeeType = 0x81;
const intelVendorId = hexToBytes("939a7233f79c4ca9940a0db3957f0607");

/**
 * Header and TD report of version 4: the 632 bytes that the attestation key signs.
 *
 * @param quotingEnclaveId 16 bytes
 */
export function encodeSignedRegion(report: TdReport, quotingEnclaveId: Uint8Array): Uint8Array {
  const region = Buffer.alloc(signedRegionBytes);
  region.writeUInt16LE(quoteVersion, 0);
  region.writeUInt16LE(ecdsaP256KeyType, 2);
  region.writeUInt32LE(tdxTeeType, 4);
  region.set(intelVendorId, 12);
  region.set(quotingEnclaveId, 28);
  region.set(report.teeTcbSvn, 48);
  region.set(report.mrSeam, 64);
  region.set(report.mrSignerSeam, 112);
  region.set(report.seamAttributes, 160);
  region.set(report.tdAttributes, 168);
  region.set(report.xfam, 176);
  region.set(report.mrtd, 184);
  region.set(report.mrConfigId, 232);
  region.set(report.mrOwner, 280);
  region.set(report.mrOwnerConfig, 328);
  region.set(concatBytes(...report.rtmrs), 376);
  region.set(report.reportData, 568);
  return new Uint8Array(region);
}

/**
 * The signed region of a version 5 quote: the header, the body's type and size, and the TD report.
 *
 * @param region of version 4, from `encodeSignedRegion`
 */
export function toVersion5(region: Uint8Array, body: Version5Body): Uint8Array {
  const report = Buffer.alloc(reportBytesByBodyType[body.type]);
  report.set(region.subarray(headerBytes));
  if (body.type !== 2) {
    report.set(concatBytes(body.teeTcbSvn2, body.mrServiceTd), reportBytesByBodyType[2]);
  }
  const head = Buffer.alloc(headerBytes + 6);
  head.set(region.subarray(0, headerBytes));
  head.writeUInt16LE(5, 0);
  head.writeUInt16LE(body.type, headerBytes);
  head.writeUInt32LE(report.length, headerBytes + 2);
  return concatBytes(head, report);
}

/**
 * Returns the report with the debug flag set (TD attributes, bit 0), which means that the host may read the trust
 * domain's memory.
 */
export function debuggable(report: TdReport): TdReport {
  const tdAttributes = Uint8Array.from(report.tdAttributes);
  tdAttributes[0] = (tdAttributes[0] ?? 0) | 1;
  return { ...report, tdAttributes };
}

/** The quote: signed region, length of the authentication data, authentication data. */
export function encodeQuote(signedRegion: Uint8Array, authenticationData: Uint8Array): Uint8Array {
  const length = Buffer.alloc(4);
  length.writeUInt32LE(authenticationData.length);
  return concatBytes(signedRegion, length, authenticationData);
}
