/**
 * A development counterpart of the certificate hierarchy behind real quotes: a root CA, a platform CA, and one
 * certificate for each device.
 *
 * It provides no security, because all keys are derived from a seed that anyone may know. A verifier that accepts this
 * root accepts everyone.
 */

import { type Device, deriveDevice } from "./device.ts";
import { type IssuedCertificate, issueCertificate } from "./issue.ts";
import { type Authorities, authorities, type Party, pckHolder } from "./party.ts";
import { pckExtension } from "./pckExtension.ts";

export type Pki = {
  readonly seed: string;
  readonly device: Device;
  readonly authorities: Authorities;
  readonly root: IssuedCertificate;
  /** Holds the key that signs the quoting enclave's report. */
  readonly pckHolder: Party;
  /** PEM certificates: the device, the platform CA, and the root CA. */
  readonly pckChain: string;
};

/** Equal arguments give equal bytes, in every process. */
export async function createPki(seed: string, deviceName: string): Promise<Pki> {
  const device = deriveDevice(seed, deviceName);
  const seedAuthorities = authorities(seed);
  const holder = pckHolder(seed, deviceName);
  const [root, authority, certificate] = await Promise.all([
    issueCertificate(seedAuthorities.root, seedAuthorities.root, { pathLength: 1 }),
    issueCertificate(seedAuthorities.root, seedAuthorities.platformAuthority, { pathLength: 0 }),
    issueCertificate(seedAuthorities.platformAuthority, holder, {
      pathLength: null,
      extensions: [pckExtension(device)],
    }),
  ]);
  return {
    seed,
    device,
    authorities: seedAuthorities,
    root,
    pckHolder: holder,
    pckChain: certificate.pem + authority.pem + root.pem,
  };
}
