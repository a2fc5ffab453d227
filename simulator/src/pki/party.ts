/** The parties that sign or are certified below the development root. All follow from the seed. */
import { sha1 } from "@noble/hashes/legacy";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils";
import { deriveSecret } from "../keys/kdf.ts";
import { p256PublicKey } from "../keys/p256.ts";

export type Party = {
  /** RFC 4514. */
  readonly name: string;
  /** 32 bytes. */
  readonly secret: Uint8Array;
  /** The only certificate's: 16 bytes, hex. Verifiers look serial numbers up in any list. */
  readonly serialNumber: string;
  /** RFC 5280, 4.2.1.2, method 1: 20 bytes, hex. */
  readonly keyId: string;
};

/** The names are as unlike Intel's as possible: verifiers find a certificate's role by its name. */
export type Authorities = {
  readonly root: Party;
  /** "Platform" in its name tells clients which revocation list to ask for. */
  readonly platformAuthority: Party;
  /** The authority for other kinds of machines. It issues nothing, and its CRL is empty. */
  readonly processorAuthority: Party;
  readonly tcbSigner: Party;
};

export function authorities(seed: string): Authorities {
  return {
    root: deriveParty(seed, "root", "Simulated SGX Root CA"),
    platformAuthority: deriveParty(seed, "platform-authority", "Simulated SGX PCK Platform CA"),
    processorAuthority: deriveParty(seed, "processor-authority", "Simulated SGX PCK Processor CA"),
    tcbSigner: deriveParty(seed, "tcb-signer", "Simulated SGX TCB Signing"),
  };
}

/** The holder of the provisioning certification key (PCK) of the device with this name. */
export function pckHolder(seed: string, deviceName: string): Party {
  return deriveParty(seed, `pck:${deviceName}`, "Simulated SGX PCK Certificate");
}

function deriveParty(seed: string, role: string, commonName: string): Party {
  const derive = (purpose: string): Uint8Array =>
    deriveSecret(utf8ToBytes(seed), utf8ToBytes(`development-${purpose}:${role}`));
  const secret = derive("pki");
  const serialNumber = derive("pki-serial").slice(0, 16);
  // Positive and of full length: DER shortens others, and readers would disagree on the hex.
  serialNumber[0] = 0x40 | ((serialNumber[0] ?? 0) & 0x3f);
  return {
    name: `CN=${commonName}, O=dstack-cluster development (proves nothing)`,
    secret,
    serialNumber: bytesToHex(serialNumber),
    keyId: bytesToHex(sha1(p256PublicKey(secret))),
  };
}
