/**
 * The keys that a process creates at its start, holds in memory and never stores: the boot key, which identifies it to
 * peers, and the TLS key, which identifies it to clients.
 *
 * **Safety assumes** that the private keys never leave this process.
 *
 * TLS needs certificates, so each public key is sent in a self-signed certificate. Only the key in that certificate is
 * trusted.
 */
import {
  constants,
  generateKeyPair,
  hash,
  type KeyObject,
  type X509Certificate,
} from "node:crypto";
import { promisify } from "node:util";
import { type BootKey, bootKey } from "../consensus/state/ids.ts";
import { createSelfSignedCertificate } from "./certificate.ts";

export type BootIdentity = {
  readonly bootKey: BootKey;
  /** PEM, self-signed. */
  readonly certificate: string;
  /** A KeyObject, because it does not show its bytes when printed. */
  readonly privateKey: KeyObject;
};

export async function createBootIdentity(): Promise<BootIdentity> {
  const keys = await promisify(generateKeyPair)("ed25519");
  const { publicKey, privateKey } = keys;
  return { bootKey: rawKey(publicKey), certificate: createSelfSignedCertificate(keys), privateKey };
}

export type TlsIdentity = {
  /** SHA-256 of the public key (DER, SubjectPublicKeyInfo): 32 bytes, hex. Clients pin it. */
  readonly tlsKey: string;
  /** PEM, self-signed. */
  readonly certificate: string;
  readonly privateKey: KeyObject;
};

/**
 * Uses P-256, because browsers and everything else built on BoringSSL refuse Ed25519 certificates.
 *
 * @param host the host in this node's URL for clients
 */
export async function createTlsIdentity(host: string): Promise<TlsIdentity> {
  const keys = await promisify(generateKeyPair)("ec", { namedCurve: "P-256" });
  const { publicKey, privateKey } = keys;
  const tlsKey = hash("sha256", publicKey.export({ type: "spki", format: "der" }));
  return { tlsKey, certificate: createSelfSignedCertificate(keys, host), privateKey };
}

/**
 * TLS 1.3 with certificates on both ends. No authority signs them: the key is the identity, and
 * `Handshake` says whose it is. Sessions are never resumed, so every connection proves its key again.
 */
export function tlsOptions(identity: BootIdentity) {
  return {
    cert: identity.certificate,
    key: identity.privateKey.export({ type: "pkcs8", format: "pem" }),
    minVersion: "TLSv1.3",
    maxVersion: "TLSv1.3",
    requestCert: true,
    rejectUnauthorized: false,
    secureOptions: constants.SSL_OP_NO_TICKET,
  } as const;
}

/** The key that a peer proved to hold in its TLS handshake; `null` unless it is an Ed25519 key. */
export function readCertificateKey(certificate: X509Certificate | undefined): BootKey | null {
  try {
    const key = certificate?.publicKey;
    return key?.asymmetricKeyType === "ed25519" ? rawKey(key) : null;
  } catch {
    // OpenSSL throws on keys that it cannot read.
    return null;
  }
}

function rawKey(key: KeyObject): BootKey {
  const { x } = key.export({ format: "jwk" });
  return bootKey(Buffer.from(x ?? "", "base64url").toString("hex"));
}
