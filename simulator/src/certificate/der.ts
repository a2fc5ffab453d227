/** The few DER encodings that dstack's and SGX's certificate extensions need (X.690). */
import { concatBytes, hexToBytes } from "@noble/hashes/utils.js";

const tags = { integer: 0x02, octetString: 0x04, objectId: 0x06, enumerated: 0x0a, sequence: 0x30 };

export function octetString(content: Uint8Array): Uint8Array {
  return encodeElement(tags.octetString, content);
}

export function sequence(...elements: readonly Uint8Array[]): Uint8Array {
  return encodeElement(tags.sequence, concatBytes(...elements));
}

/** @param value a whole number, not negative */
export function integer(value: number): Uint8Array {
  return encodeElement(tags.integer, encodeUnsigned(value));
}

/** @param value a whole number, not negative */
export function enumerated(value: number): Uint8Array {
  return encodeElement(tags.enumerated, encodeUnsigned(value));
}

/** @param dotted at least two arcs, such as "1.2.840" */
export function objectId(dotted: string): Uint8Array {
  const [first = 0, second = 0, ...arcs] = dotted.split(".").map(Number);
  return encodeElement(tags.objectId, concatBytes(...[first * 40 + second, ...arcs].map(base128)));
}

/** A high bit in the first byte would be read as the sign, so a zero byte is prepended in that case (8.3.2). */
function encodeUnsigned(value: number): Uint8Array {
  const bytes = bigEndian(value);
  return (bytes[0] ?? 0) < 0x80 ? bytes : concatBytes(Uint8Array.of(0), bytes);
}

/** Encodes seven bits per byte. Every byte except the last has its high bit set (8.19.2). */
function base128(arc: number): Uint8Array {
  const bytes = [arc % 128];
  for (let rest = Math.floor(arc / 128); rest > 0; rest = Math.floor(rest / 128)) {
    bytes.unshift(0x80 | (rest % 128));
  }
  return Uint8Array.from(bytes);
}

/**
 * Uses the definite length form (8.1.3). A length below 128 takes one byte. A larger length is written as the number of
 * its bytes, followed by those bytes.
 */
function encodeElement(tag: number, content: Uint8Array): Uint8Array {
  if (content.length < 128) return concatBytes(Uint8Array.of(tag, content.length), content);
  const length = bigEndian(content.length);
  return concatBytes(Uint8Array.of(tag, 0x80 | length.length), length, content);
}

function bigEndian(value: number): Uint8Array {
  const digits = value.toString(16);
  return hexToBytes(digits.padStart(digits.length + (digits.length % 2), "0"));
}
