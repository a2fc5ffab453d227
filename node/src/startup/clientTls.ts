import type { Config } from "../config/config.ts";
import { hostPattern } from "../config/placeholders.ts";
import type { ServerTls } from "../http/tls.ts";
import { noTlsKey } from "../runtime/attestation.ts";
import { certifyClientAuthority } from "../transport/certificate.ts";
import { createTlsIdentity } from "../transport/identity.ts";
import type { Files } from "./configuredFiles.ts";

/** The TLS settings for clients, and the hash of the key that the quote contains. */
export async function createClientTls({
  config: { tls, endpoint, clientAuthorities: operatorAuthorities },
  files: { certificate },
}: {
  readonly config: Config;
  readonly files: Files;
}): Promise<{ readonly tls: ServerTls | null; readonly tlsKey: string }> {
  const clientAuthorities = [certifyClientAuthority(), ...operatorAuthorities];
  if (tls.kind !== "attested") {
    const serverTls = certificate === null ? null : { ...certificate, clientAuthorities };
    return { tls: serverTls, tlsKey: noTlsKey };
  }
  const { tlsKey, ...identity } = await createTlsIdentity(hostPattern(endpoint));
  return { tls: { ...identity, minVersion: "TLSv1.3", clientAuthorities }, tlsKey };
}
