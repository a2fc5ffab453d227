/** The certificates with which a simulated gateway ends TLS. Their authority is random, and lasts as long as the process. */
import "reflect-metadata";
import { randomBytes } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { p256 } from "@noble/curves/nist.js";
import {
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  SubjectAlternativeNameExtension,
} from "@peculiar/x509";
import { p256Pem } from "./keys/p256.ts";
import { issueCertificate } from "./pki/issue.ts";
import type { Party } from "./pki/party.ts";

export type GatewayAuthority = {
  readonly pem: string;
  /** For all names directly under the domain. Like the real gateway by default, it speaks only TLS 1.2. */
  createContext(domain: string): Promise<SecureContext>;
};

export async function createGatewayAuthority(): Promise<GatewayAuthority> {
  const authority = createParty("Simulated gateway CA");
  const { pem } = await issueCertificate(authority, authority, { pathLength: 0 });
  return {
    pem,
    async createContext(domain) {
      const gateway = createParty("Simulated gateway");
      const extensions = [
        new SubjectAlternativeNameExtension([{ type: "dns", value: `*.${domain}` }]),
        new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth]),
      ];
      const leaf = await issueCertificate(authority, gateway, { pathLength: null, extensions });
      return createSecureContext({
        key: p256Pem(gateway.secret),
        cert: leaf.pem,
        maxVersion: "TLSv1.2",
      });
    },
  };
}

function createParty(commonName: string): Party {
  return {
    name: `CN=${commonName}, O=dstack-cluster development (proves nothing)`,
    secret: p256.utils.randomSecretKey(),
    // The first byte keeps the number positive.
    serialNumber: `40${randomBytes(15).toString("hex")}`,
    keyId: randomBytes(20).toString("hex"),
  };
}
