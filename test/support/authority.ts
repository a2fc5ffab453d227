/** A certificate authority like those of operators, and certificates that it issues. */
import "reflect-metadata";
import { webcrypto } from "node:crypto";
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  X509CertificateGenerator,
} from "@peculiar/x509";

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const dayMs = 86_400_000;

/** Both are PEM. */
export type Identity = { readonly cert: string; readonly key: string };
export type CertificateOptions = {
  /** Such as `CN=ada`. */
  readonly subject: string;
  /** If true, the certificate is for servers only. Otherwise it is for clients only. */
  readonly isForServers?: boolean;
  /** When the certificate expired, in ms from now. */
  readonly endsInMs?: number;
};

type Issuer = {
  readonly issuer: string;
  readonly signingKey: webcrypto.CryptoKey;
  readonly signingAlgorithm: typeof algorithm;
};

/**
 * @param parent the `issuer` of another authority; without it, the authority is self-signed
 * @param lifetimeMs when the authority's own certificate expires, in ms from now
 */
export async function createAuthority(name = "CN=operators", parent?: Issuer, lifetimeMs = dayMs) {
  const generateKeys = () => webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const own = await generateKeys();
  const from = { issuer: name, signingKey: own.privateKey, signingAlgorithm: algorithm };
  const notBefore = new Date(Date.now() - 2 * dayMs);
  const root = await X509CertificateGenerator.create({
    ...(parent ?? from),
    subject: name,
    notBefore,
    notAfter: new Date(Date.now() + lifetimeMs),
    publicKey: own.publicKey,
    extensions: [new BasicConstraintsExtension(true, undefined, true)],
  });
  return {
    certificate: root.toString("pem"),
    issuer: from,
    async issue({
      subject,
      isForServers = false,
      endsInMs = dayMs,
    }: CertificateOptions): Promise<Identity> {
      const usage = isForServers ? ExtendedKeyUsage.serverAuth : ExtendedKeyUsage.clientAuth;
      const keys = await generateKeys();
      const leaf = await X509CertificateGenerator.create({
        ...from,
        subject,
        notBefore,
        notAfter: new Date(Date.now() + endsInMs),
        publicKey: keys.publicKey,
        extensions: [new ExtendedKeyUsageExtension([usage])],
      });
      const key = Buffer.from(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey));
      const lines = key.toString("base64").replace(/.{64}(?=.)/g, "$&\n");
      const pem = `-----BEGIN PRIVATE KEY-----\n${lines}\n-----END PRIVATE KEY-----\n`;
      return { cert: leaf.toString("pem"), key: pem };
    },
  };
}
