/**
 * The certificate of the enclave that signed a quote, for the platform's provisioning certification
 * key (PCK), and Intel's data about the platform in it.
 *
 * This is read here and not by the library that verifies quotes. The library leaves the PPID empty,
 * and assumes the Processor CA for every platform.
 *
 * @see Intel SGX PCK Certificate and CRL Profile Specification, 1.3.5
 * @see Intel TDX DCAP quoting library, "Quote Format", versions 4 and 5
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import {
  type Certificate,
  CertificateError,
  formatCertificateName,
  readChain,
  toPem,
} from "./certificates.ts";
import {
  type Der,
  DerError,
  expectTag,
  readChildren,
  readDer,
  readInteger,
  readObjectId,
  tags,
} from "./der.ts";
import { malformed, type Quote } from "./quote.ts";

/** Hex is lower-case without 0x. */
export type Pck = {
  /** Leaf first, as found in the quote. */
  readonly chain: readonly Certificate[];
  /** The same certificates, PEM. */
  readonly chainPem: string;
  /** 16 bytes: Intel's id for the platform. */
  readonly ppid: string;
  /** SHA-256 of the PPID, 32 bytes: the platform's id for dstack and its contracts. */
  readonly deviceId: string;
  /** 6 bytes: the platform's model, which determines the collateral. */
  readonly fmspc: string;
  /** 2 bytes. */
  readonly pceId: string;
  /** The security versions of the processor's 16 components, and of the provisioning certification enclave (PCE). */
  readonly tcb: { readonly components: readonly number[]; readonly pceSvn: number };
  /** The security version of the enclave that signed the quote. The PCK vouches for it. */
  readonly enclaveSvn: number;
  /** Whether Intel's Platform CA or its Processor CA certified the platform. That CA's CRL applies. */
  readonly authority: "platform" | "processor";
};

/** The scope of collateral: a platform model, and the CA that certified the platform. */
export type Model = Pick<Pck, "fmspc" | "authority">;

export const formatModel = ({ fmspc, authority }: Model): string => `${fmspc}-${authority}`;

/** An extension that only platforms' certificates have. */
export const sgxExtension = "1.2.840.113741.1.13.1";
const fields = {
  ppid: { id: `${sgxExtension}.1`, bytes: 16 },
  pceId: { id: `${sgxExtension}.3`, bytes: 2 },
  fmspc: { id: `${sgxExtension}.4`, bytes: 6 },
} as const;
const tcbId = `${sgxExtension}.2`;
const tcbComponents = 16;

/**
 * Reads the certificates, without checking whether they lead to a trusted root.
 *
 * @throws QuoteError quote.malformed
 */
export function readPck(quote: Quote): Pck {
  try {
    const { enclaveReport, certificates } = readCertification(quote);
    const chain = readChain(Buffer.from(certificates).toString("latin1"));
    const [leaf] = chain;
    const extension = leaf?.extensions.get(sgxExtension);
    if (leaf === undefined || extension === undefined) {
      throw new CertificateError(
        `begins with ${formatCertificateName(leaf)}, which names no SGX platform`,
      );
    }
    const values = readChildren(expectTag(readDer(extension), tags.sequence));
    const ppid = readField(values, "ppid");
    return {
      chain,
      chainPem: toPem(chain),
      ppid: bytesToHex(ppid),
      deviceId: bytesToHex(sha256(ppid)),
      fmspc: bytesToHex(readField(values, "fmspc")),
      pceId: bytesToHex(readField(values, "pceId")),
      tcb: readTcb(values),
      enclaveSvn: Buffer.from(enclaveReport).readUInt16LE(enclaveSvnOffset),
      authority: parseAuthority(leaf.x509.issuer),
    };
  } catch (error) {
    if (error instanceof CertificateError) throw malformed(`its PCK chain ${error.message}`);
    if (error instanceof DerError) throw malformed(`its PCK certificate: ${error.message}`);
    throw error;
  }
}

function readField(values: readonly Der[], name: keyof typeof fields): Uint8Array {
  const { id, bytes } = fields[name];
  const fieldBytes = expectTag(findValue(values, id, name), tags.octetString).content;
  if (fieldBytes.length === bytes) return fieldBytes;
  throw new DerError(`its ${name} has ${fieldBytes.length} bytes, ${bytes} expected`);
}

function readTcb(values: readonly Der[]): Pck["tcb"] {
  const tcbFields = readChildren(expectTag(findValue(values, tcbId, "TCB"), tags.sequence));
  const svn = (part: number): number =>
    readInteger(findValue(tcbFields, `${tcbId}.${part}`, "TCB part"));
  return {
    components: Array.from({ length: tcbComponents }, (_, component) => svn(component + 1)),
    pceSvn: svn(tcbComponents + 1),
  };
}

/** The value with this object identifier in a list of such pairs. */
function findValue(values: readonly Der[], id: string, name: string): Der | undefined {
  for (const value of values) {
    const [key, content] = readChildren(expectTag(value, tags.sequence));
    if (readObjectId(key) === id) return content;
  }
  throw new DerError(`it has no ${name}`);
}

/**
 * @param name a subject or an issuer, in Node's format
 * @throws CertificateError when it is neither authority
 */
export function parseAuthority(name: string): Pck["authority"] {
  const commonName = /^CN=(.*)$/m.exec(name)?.[1] ?? "";
  if (commonName.includes("Platform")) return "platform";
  if (commonName.includes("Processor")) return "processor";
  throw new CertificateError(
    `names the issuer "${commonName}", a Platform or Processor CA expected`,
  );
}

const signatureBytes = 64;
const enclaveReportBytes = 384;
const enclaveSvnOffset = 258;
const enclaveAuthDataBytes = 32;
const enclaveReportCertificationType = 6;
const pemChainCertificationType = 5;

type Certification = { readonly enclaveReport: Uint8Array; readonly certificates: Uint8Array };

/**
 * The authentication data has the signature, the attestation key, and the certification of that key
 * by an enclave's report. That enclave in turn is certified by a chain, which is PEM text.
 */
function readCertification({ authData }: Quote): Certification {
  const enclave = certificationAt(authData, 2 * signatureBytes, enclaveReportCertificationType);
  const offset = enclaveReportBytes + signatureBytes;
  const view = new DataView(enclave.buffer, enclave.byteOffset, enclave.byteLength);
  const length = enclave.length < offset + 2 ? -1 : view.getUint16(offset, true);
  // The library that verifies quotes silently pads or cuts to this length.
  if (length !== enclaveAuthDataBytes) {
    throw malformed(`its QE authentication data has ${length} bytes, 32 expected`);
  }
  return {
    enclaveReport: enclave.subarray(0, enclaveReportBytes),
    certificates: certificationAt(
      enclave,
      offset + 2 + enclaveAuthDataBytes,
      pemChainCertificationType,
    ),
  };
}

function certificationAt(bytes: Uint8Array, offset: number, type: number): Uint8Array {
  const contentOffset = offset + 6;
  if (bytes.length < contentOffset) throw malformed("its certification data is cut short");
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const actual = view.getUint16(offset, true);
  if (actual !== type) throw malformed(`its certification data is of type ${actual}, not ${type}`);
  const length = view.getUint32(offset + 2, true);
  if (length !== bytes.length - contentOffset) {
    const available = bytes.length - contentOffset;
    throw malformed(`its certification data should have ${length} bytes, got ${available}`);
  }
  return bytes.subarray(contentOffset);
}
