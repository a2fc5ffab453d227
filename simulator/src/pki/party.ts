/** The issuers and subjects of certificates under the development root CA. All of them are derived from the seed. */
import { sha1 } from "@noble/hashes/legacy.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import { deriveSecret } from "../keys/kdf.ts";
import { p256PublicKey } from "../keys/p256.ts";

export type Party = {
  /** The distinguished name, in the format of RFC 4514. */
  readonly name: string;
  /** 32 bytes. */
  readonly secret: Uint8Array;
  /**
   * The serial number of this party's only certificate: 16 bytes, hex. Verifiers look up a serial number in every
   * revocation list.
   */
  readonly serialNumber: string;
  /** RFC 5280, 4.2.1.2, method 1: 20 bytes, hex. */
  readonly keyId: string;
};

/**
 * The names differ from Intel's as much as they can, given that verifiers determine a certificate's role from its name.
 */
export type Authorities = {
  readonly root: Party;
  /** "Platform" in its name tells clients which revocation list to ask for. */
  readonly platformAuthority: Party;
  /** The CA for other kinds of machines. It issues no certificates, and its CRL is empty. */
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
  // Make the number positive and of full length. DER would shorten other numbers, and parsers would then disagree on
  // the hex form.
  serialNumber[0] = 0x40 | ((serialNumber[0] ?? 0) & 0x3f);
  return {
    name: `CN=${commonName}, O=dstack-cluster development (proves nothing)`,
    secret,
    serialNumber: bytesToHex(serialNumber),
    keyId: bytesToHex(sha1(p256PublicKey(secret))),
  };
}
