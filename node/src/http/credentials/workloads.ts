/**
 * Certificates for workloads. A workload that proves with a quote which code it runs gets a certificate that is valid
 * for an hour. The certificate is signed with a key that the members share.
 *
 * That key is derived from the secret that signs tokens, so it changes when that secret does, and no API reveals it.
 */
import {
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  type KeyObject,
  type X509Certificate,
} from "node:crypto";
import type { Bytes } from "../../store/bytes.ts";

export type CertifyClient = (
  authority: KeyObject,
  subject: { readonly unit: string; readonly name: string },
  holder: { readonly publicKey: KeyObject; readonly endsAt: Date },
) => string;

const keyBytes = 32;
/** The PKCS #8 prefix of an Ed25519 key (RFC 8410 §7). */
const pkcs8Prefix = Buffer.from("302e020100300506032b657004220420", "hex");
const purpose = "dstack-cluster/workloads/v1";

/** Each new connection needs the key, and importing it takes longer than checking a signature. */
let lastDerived: { readonly secret: Bytes; readonly key: KeyObject } | null = null;

export function deriveAuthorityKey(secret: Bytes): KeyObject {
  if (lastDerived?.secret === secret) return lastDerived.key;
  const seed = hkdfSync("sha256", Buffer.from(secret, "latin1"), "", purpose, keyBytes);
  const key = Buffer.concat([pkcs8Prefix, Buffer.from(seed)]);
  lastDerived = { secret, key: createPrivateKey({ key, format: "der", type: "pkcs8" }) };
  return lastDerived.key;
}

/** @param user `appId/composeHash`, or `members/app` */
export function toCertificateSubject(user: string): {
  readonly unit: string;
  readonly name: string;
} {
  const [unit = "", name = ""] = user.split("/");
  return { unit, name };
}

/** @returns the workload that the certificate is for; null if that authority did not sign it */
export function verifyWorkloadCertificate(
  certificate: X509Certificate,
  { OU: unit, CN: name }: { readonly OU?: unknown; readonly CN?: unknown },
  secret: Bytes,
): string | null {
  const isSignedByCluster = certificate.verify(createPublicKey(deriveAuthorityKey(secret)));
  if (!isSignedByCluster) return null;
  return `${String(unit)}/${String(name)}`;
}
