/**
 * dstack's certificate extensions. None of them is critical. Each value is a DER OCTET STRING, nested in the OCTET
 * STRING that wraps every extension value.
 */
import "reflect-metadata";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { Extension } from "@peculiar/x509";
import { octetString } from "./der.ts";

const baseOid = "1.3.6.1.4.1.62397.1";
/** The maximum number of items in a MessagePack fixarray, the shortest array form. */
const fixedArrayMax = 15;

/** Present in certificates that the key management service issues. */
export function appIdExtension(appId: Uint8Array): Extension {
  return extension(3, appId);
}

/** The usage is `app:custom` for an app's own key, and `app:ca` for the app's certificate authority. */
export function usageExtension(usage: "app:custom" | "app:ca"): Extension {
  return extension(4, utf8ToBytes(usage));
}

/** The attestation whose report data binds the certificate's public key. */
export function attestationExtension(attestation: Uint8Array): Extension {
  return extension(8, attestation);
}

/** Describes what the app runs: a MessagePack array of byte strings in dstack's order. */
export function appInfoExtension(fields: readonly Uint8Array[]): Extension {
  return extension(9, encodeByteArrays(fields));
}

function extension(number: number, content: Uint8Array): Extension {
  return new Extension(`${baseOid}.${number}`, false, Uint8Array.from(octetString(content)));
}

/**
 * The one MessagePack form that is needed here: an array of byte strings.
 *
 * @param items at most 15, each at most 65,535 bytes
 * @see https://github.com/msgpack/msgpack/blob/master/spec.md: fixarray, bin 8, bin 16
 */
export function encodeByteArrays(items: readonly Uint8Array[]): Uint8Array {
  if (items.length > fixedArrayMax) throw new RangeError(`expected at most ${fixedArrayMax} items`);
  return concatBytes(Uint8Array.of(0x90 | items.length), ...items.map(encodeBytes));
}

function encodeBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length <= 0xff) return concatBytes(Uint8Array.of(0xc4, bytes.length), bytes);
  const length = Buffer.alloc(2);
  length.writeUInt16BE(bytes.length);
  return concatBytes(Uint8Array.of(0xc5), length, bytes);
}
