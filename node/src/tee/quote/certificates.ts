/**
 * Chains of X.509 certificates up to one root, and certificate revocation lists.
 *
 * Node verifies signatures and reads names and dates. The parts that it
 * does not provide are read here.
 *
 * @see RFC 5280
 */
import { verify as verifySignature, X509Certificate } from "node:crypto";
import { bytesToHex } from "@noble/hashes/utils.js";
import {
  type Der,
  DerError,
  expectTag,
  readChildren,
  readDer,
  readObjectId,
  readTime,
  tags,
} from "./der.ts";

export type Certificate = {
  readonly x509: X509Certificate;
  /** The encoded serial number, as hex. No issuer uses two encodings for the same number. */
  readonly serial: string;
  readonly validFromMs: number;
  readonly validToMs: number;
  /** By object identifier. */
  readonly extensions: ReadonlyMap<string, Uint8Array>;
};

/** A problem with a chain or a revocation list. The message is phrased as the end of a sentence. */
export class CertificateError extends Error {
  override readonly name = "CertificateError";
}

const chainLengthMax = 4;
const pemPattern =
  /-----BEGIN CERTIFICATE-----\r?\n?([A-Za-z0-9+/=\r\n]+)\r?\n?-----END CERTIFICATE-----/g;

/**
 * @param pem leaf first
 * @throws CertificateError
 */
export function readChain(pem: string): readonly Certificate[] {
  const derCertificates = [...pem.matchAll(pemPattern)].map(([, text = ""]) =>
    Buffer.from(text, "base64"),
  );
  if (derCertificates.length === 0 || derCertificates.length > chainLengthMax) {
    throw new CertificateError(
      `has ${derCertificates.length} certificates, 1 to ${chainLengthMax} expected`,
    );
  }
  return derCertificates.map(recallCertificate);
}

/** Parsing is slow, and most quotes and collateral have the same certificates. No verdict is kept. */
const parsedCertificates = new Map<string, Certificate>();
const parsedLimits = { count: 64, bytes: 4_096 } as const;

function recallCertificate(der: Buffer): Certificate {
  if (der.length > parsedLimits.bytes) return readCertificate(der);
  const key = der.toString("latin1");
  const certificate = parsedCertificates.get(key) ?? readCertificate(der);
  if (parsedCertificates.size === parsedLimits.count) parsedCertificates.clear();
  parsedCertificates.set(key, certificate);
  return certificate;
}

/** @throws CertificateError */
export function readCertificate(der: Uint8Array): Certificate {
  return withParseErrors("certificate", () => {
    const x509 = new X509Certificate(der);
    const [toBeSigned] = readChildren(expectTag(readDer(x509.raw), tags.sequence));
    const fields = readChildren(expectTag(toBeSigned, tags.sequence));
    // If the version is not 1, it comes first, with a tag of its own.
    const [serial, , , validity] = fields[0]?.tag === 0xa0 ? fields.slice(1) : fields;
    // `x509.validFromDate` would be an invalid Date for a malformed time, where `readTime` throws.
    const [from, to] = readChildren(expectTag(validity, tags.sequence));
    return {
      x509,
      serial: bytesToHex(expectTag(serial, tags.integer).content),
      validFromMs: readTime(from),
      validToMs: readTime(to),
      extensions: readExtensions(fields.find(({ tag }) => tag === 0xa3)),
    };
  });
}

function readExtensions(field: Der | undefined): ReadonlyMap<string, Uint8Array> {
  const extensions = new Map<string, Uint8Array>();
  if (field === undefined) return extensions;
  const [list] = readChildren(field);
  for (const extension of readChildren(expectTag(list, tags.sequence))) {
    const parts = readChildren(expectTag(extension, tags.sequence));
    const id = readObjectId(parts[0]);
    if (extensions.has(id)) throw new DerError(`extension ${id} appears twice`);
    extensions.set(id, expectTag(parts.at(-1), tags.octetString).content);
  }
  return extensions;
}

/** The certificates in canonical PEM form, so that every parser finds the same certificates in the text. */
export function toPem(chain: readonly Certificate[]): string {
  return chain.map(({ x509 }) => x509.toString()).join("");
}

/**
 * Checks signatures and names from the first certificate to `root`, which is the last, and that
 * every issuer is an authority. It does not check dates and revocation.
 *
 * @param length the exact number of certificates, so that no additional intermediate CA is accepted
 * @throws CertificateError
 */
export function expectChain(
  chain: readonly Certificate[],
  expected: {
    readonly root: Certificate;
    readonly length: number;
    readonly beginsWith: "authority" | "end entity";
  },
): void {
  const { root, length, beginsWith } = expected;
  if (chain.length !== length) {
    throw new CertificateError(`has ${chain.length} certificates, ${length} expected`);
  }
  if (chain.at(-1)?.x509.fingerprint256 !== root.x509.fingerprint256) {
    throw new CertificateError(
      `ends in ${formatCertificateName(chain.at(-1))}, not in the configured root ${formatCertificateName(root)}`,
    );
  }
  chain.forEach((certificate, position) => {
    const issuer = chain[position + 1] ?? root;
    const { x509 } = certificate;
    if (!issuer.x509.ca || !x509.checkIssued(issuer.x509) || !x509.verify(issuer.x509.publicKey)) {
      throw new CertificateError(
        `has ${formatCertificateName(certificate)}, not issued by ${formatCertificateName(issuer)}`,
      );
    }
  });
  const actual = chain[0]?.x509.ca === true ? "authority" : "end entity";
  if (actual !== beginsWith) {
    throw new CertificateError(
      `begins with ${formatCertificateName(chain[0])}, an ${actual}, expected an ${beginsWith}`,
    );
  }
}

/** @throws CertificateError when a certificate is not valid at `atMs` */
export function expectValidAt(chain: readonly Certificate[], atMs: number): void {
  for (const certificate of chain) {
    const { validFromMs, validToMs } = certificate;
    if (atMs >= validFromMs && atMs <= validToMs) continue;
    const [from, to, checkedAt] = [validFromMs, validToMs, atMs].map((ms) =>
      new Date(ms).toISOString(),
    );
    throw new CertificateError(
      `has ${formatCertificateName(certificate)}, valid from ${from} to ${to}, but was checked at ${checkedAt}`,
    );
  }
}

export type RevocationList = {
  readonly thisUpdateMs: number;
  readonly nextUpdateMs: number;
  /** The revoked certificates' serial numbers as encoded, hex. */
  readonly serials: ReadonlySet<string>;
};

const ecdsaWithSha256 = "1.2.840.10045.4.3.2";

/**
 * Reads a revocation list, and checks that `issuer` signed it.
 *
 * @throws CertificateError
 */
export function readRevocationList(der: Uint8Array, issuer: Certificate): RevocationList {
  return withParseErrors("revocation list", () => {
    const [list, algorithm, signature] = readChildren(expectTag(readDer(der), tags.sequence));
    const signed = expectTag(list, tags.sequence);
    const method = readObjectId(readChildren(expectTag(algorithm, tags.sequence))[0]);
    if (method !== ecdsaWithSha256) throw new DerError(`its signature algorithm is ${method}`);
    // The first byte gives the number of unused bits in the last byte, which is 0.
    const bytes = expectTag(signature, tags.bitString).content.subarray(1);
    if (!verifySignature("sha256", signed.whole, issuer.x509.publicKey, bytes)) {
      throw new DerError(`it is not signed by ${formatCertificateName(issuer)}`);
    }
    return readRevokedSerials(readChildren(signed), issuer);
  });
}

function readRevokedSerials(fields: readonly Der[], issuer: Certificate): RevocationList {
  // Version and algorithm come first. After the dates, only the list of entries is a sequence.
  const rest = fields[0]?.tag === tags.integer ? fields.slice(1) : fields;
  const [, name, thisUpdate, nextUpdate, ...optionalFields] = rest;
  if (!Buffer.from(readSubject(issuer)).equals(expectTag(name, tags.sequence).whole)) {
    throw new DerError(`its issuer is not ${formatCertificateName(issuer)}`);
  }
  const entries = optionalFields.find(({ tag }) => tag === tags.sequence);
  const serials = (entries === undefined ? [] : readChildren(entries)).map((entry) =>
    bytesToHex(expectTag(readChildren(entry)[0], tags.integer).content),
  );
  return {
    thisUpdateMs: readTime(thisUpdate),
    nextUpdateMs: readTime(nextUpdate),
    serials: new Set(serials),
  };
}

function readSubject({ x509 }: Certificate): Uint8Array {
  const [toBeSigned] = readChildren(readDer(x509.raw));
  const fields = readChildren(expectTag(toBeSigned, tags.sequence));
  const rest = fields[0]?.tag === 0xa0 ? fields.slice(1) : fields;
  // Fields: serial, algorithm, issuer, validity, subject.
  return expectTag(rest[4], tags.sequence).whole;
}

/** The common name, or the whole name on one line. */
export function formatCertificateName(certificate: Certificate | undefined): string {
  if (certificate === undefined) return "nothing";
  // For an empty name, Node.js returns undefined, contrary to its types.
  const { subject = "" } = certificate.x509;
  const commonName = /^CN=(.*)$/m.exec(subject)?.[1] ?? subject.replaceAll("\n", ", ");
  return `"${commonName.slice(0, 80)}"`;
}

function withParseErrors<Value>(subjectName: string, read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new CertificateError(`has a ${subjectName} that cannot be used: ${reason}`, {
      cause: error,
    });
  }
}
