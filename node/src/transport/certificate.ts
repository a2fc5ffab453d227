/**
 * Writes the smallest certificates that TLS accepts. It is done by hand because a general X.509 library costs a member
 * 23 MB of memory and 80 ms at start.
 *
 * @see RFC 5280 §4.1 (fields), RFC 8410 §3 (Ed25519), RFC 5758 §3.2 (ECDSA), ITU-T X.690 (DER)
 */
import {
  createPublicKey,
  generateKeyPairSync,
  hash,
  type KeyObject,
  randomBytes,
  sign,
} from "node:crypto";
import { isIP } from "node:net";

/**
 * Creates a self-signed certificate. Anyone who trusts it has obtained its key in another way. Its name is unique to
 * the key, because OpenSSL looks up trusted certificates by name, and tries only one certificate if several have the
 * same name.
 *
 * @param keys a pair, Ed25519 or P-256
 * @param host the host in this node's URL, for clients that check host names; null if no client does
 * @returns PEM
 */
export function createSelfSignedCertificate(
  keys: { readonly publicKey: KeyObject; readonly privateKey: KeyObject },
  host: string | null = null,
): string {
  const subjectKey = keys.publicKey.export({ type: "spki", format: "der" });
  const digest = hash("sha256", subjectKey, "buffer").subarray(0, serialBytes);
  const name = encodeName([commonName, `dstack-cluster boot ${digest.toString("hex")}`]);
  const extensions = host === null ? [] : [alternativeName(host)];
  // Browsers refuse a second certificate with the same issuer and serial number.
  const fields = { serial: digest, issuer: name, subject: name, ends: noExpiry };
  return signCertificate({ ...fields, subjectKey, extensions }, keys.privateKey);
}

/** The issuer of client certificates. Clients choose which certificate to present by this name alone. */
export const clientAuthorityName = "dstack-cluster workloads";

export type ClientSubject = {
  /** At most 64 characters each. */
  readonly unit: string;
  readonly name: string;
};

/** Issues a client certificate. @returns PEM */
export function certifyClient(
  authority: KeyObject,
  { unit, name }: ClientSubject,
  { publicKey, endsAt }: { readonly publicKey: KeyObject; readonly endsAt: Date },
): string {
  const time = endsAt.toISOString().replace(/^..|[-:T]|\.\d+/g, "");
  const fields = {
    serial: randomBytes(serialBytes),
    issuer: encodeName([commonName, clientAuthorityName]),
    subject: encodeName([organizationalUnit, unit], [commonName, name]),
    ends: der(0x17, Buffer.from(time)),
  };
  const subjectKey = publicKey.export({ type: "spki", format: "der" });
  // Without this key id, OpenSSL would try the key of `certifyClientAuthority`, and end the connection.
  const issuerKey = der(0x30, der(0x80, computeKeyId(createPublicKey(authority))));
  const extensions = [extension(authorityKeyId, issuerKey)];
  return signCertificate({ ...fields, subjectKey, extensions }, authority);
}

/**
 * Creates a certificate with the authority's name, but with a key that nobody keeps. If a server lists it as an
 * accepted CA, clients present that authority's certificates, even if the server does not know the authority's key yet.
 */
export function certifyClientAuthority(): string {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const name = encodeName([commonName, clientAuthorityName]);
  const subjectKey = publicKey.export({ type: "spki", format: "der" });
  const fields = { serial: randomBytes(serialBytes), issuer: name, subject: name, ends: noExpiry };
  const extensions = [extension(subjectKeyId, der(0x04, computeKeyId(publicKey)))];
  return signCertificate({ ...fields, subjectKey, extensions }, privateKey);
}

type CertificateFields = {
  readonly serial: Uint8Array;
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  readonly ends: Uint8Array;
  readonly subjectKey: Uint8Array;
  readonly extensions: readonly Uint8Array[];
};

function signCertificate(content: CertificateFields, key: KeyObject): string {
  const { serial, issuer, subject, ends, subjectKey, extensions } = content;
  const isEd25519 = key.asymmetricKeyType === "ed25519";
  const algorithm = isEd25519 ? ed25519 : ecdsaWithSha256;
  // The leading 1 keeps the number positive.
  const serialNumber = der(0x02, Buffer.of(1), serial);
  const validity = der(0x30, unixEpoch, ends);
  const requiredFields = [serialNumber, algorithm, issuer, validity, subject, subjectKey];
  const extensionFields = extensions.length === 0 ? [] : [der(0xa3, der(0x30, ...extensions))];
  const body = der(0x30, version3, ...requiredFields, ...extensionFields);
  const signature = sign(isEd25519 ? null : "sha256", body, key);
  return pem(der(0x30, body, algorithm, der(0x03, Buffer.of(0), signature)));
}

const version3 = der(0xa0, der(0x02, Buffer.of(2)));
const ed25519 = der(0x30, der(0x06, Buffer.from("2b6570", "hex")));
const ecdsaWithSha256 = der(0x30, der(0x06, Buffer.from("2a8648ce3d040302", "hex")));
const commonName = der(0x06, Buffer.from("550403", "hex"));
const organizationalUnit = der(0x06, Buffer.from("55040b", "hex"));
const unixEpoch = der(0x17, Buffer.from("700101000000Z"));
const noExpiry = der(0x18, Buffer.from("99991231235959Z"));
const serialBytes = 15;
const subjectAlternativeName = der(0x06, Buffer.from("551d11", "hex"));
const subjectKeyId = der(0x06, Buffer.from("551d0e", "hex"));
const authorityKeyId = der(0x06, Buffer.from("551d23", "hex"));
const keyIdBytes = 20;

function encodeName(...attributes: readonly (readonly [type: Buffer, text: string])[]): Buffer {
  const sets = attributes.map(([type, text]) =>
    der(0x31, der(0x30, type, der(0x0c, Buffer.from(text)))),
  );
  return der(0x30, ...sets);
}

function alternativeName(host: string): Buffer {
  const address = host.replace(/^\[|\]$/g, "");
  const generalName = isIP(address)
    ? der(0x87, addressBytes(address))
    : der(0x82, Buffer.from(host));
  return extension(subjectAlternativeName, der(0x30, generalName));
}

function extension(type: Buffer, value: Buffer): Buffer {
  return der(0x30, type, der(0x04, value));
}

function computeKeyId(publicKey: KeyObject): Buffer {
  const key = publicKey.export({ type: "spki", format: "der" });
  return hash("sha256", key, "buffer").subarray(0, keyIdBytes);
}

/** @param address as in a URL: an IPv6 address has only hex digits, and at most one `::` */
function addressBytes(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split(".").map(Number));
  const [leadingGroups = [], trailingGroups = []] = address
    .split("::")
    .map((side) => side.split(":").filter((group) => group !== ""));
  const gap = Array.from({ length: 8 - leadingGroups.length - trailingGroups.length }, () => "0");
  const groups = [...leadingGroups, ...gap, ...trailingGroups];
  return Buffer.from(groups.map((group) => group.padStart(4, "0")).join(""), "hex");
}

/** Encodes one DER value. No value exceeds 65,535 bytes here, so three length encodings are enough. */
function der(tag: number, ...content: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(content);
  const { length } = body;
  if (length < 0x80) return Buffer.concat([Buffer.of(tag, length), body]);
  if (length < 0x100) return Buffer.concat([Buffer.of(tag, 0x81, length), body]);
  return Buffer.concat([Buffer.of(tag, 0x82, length >> 8, length & 0xff), body]);
}

function pem(certificate: Buffer): string {
  const lines = certificate.toString("base64").replace(/.{64}(?=.)/g, "$&\n");
  return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
}
