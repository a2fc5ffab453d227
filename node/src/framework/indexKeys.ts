/**
 * Encodes the values of indexed fields, so that the bytes sort like the values: absent, null, false, true, numbers, and
 * then texts by their code points. No encoding begins with another one, so several can follow each other in a key.
 */
import { hash } from "node:crypto";
import { indexedTextBytesMax } from "../store/tableIndex.ts";
import { toUtf8 } from "../store/utf8.ts";

export type IndexValue = string | number | boolean | null | undefined;

/** @throws Error for any other type of value */
export function encodeIndexValue(value: unknown): string {
  if (value === undefined) return "a";
  if (value === null) return "b";
  if (typeof value === "boolean") return value ? "d" : "c";
  if (typeof value === "number" && !Number.isNaN(value)) return `e${encodeNumber(value)}`;
  if (typeof value === "string") return `f${encodeText(value)}\0`;
  const type = typeof value === "number" ? "NaN" : `the type ${typeof value}`;
  throw new Error(`an index cannot hold ${type}: expected a string, a number, a boolean or null`);
}

const numberBytes = Buffer.alloc(8);

/** IEEE 754 sorts like its bytes once the sign is flipped, and for a negative number all other bits too. */
function encodeNumber(value: number): string {
  numberBytes.writeDoubleBE(value < 0 ? value : -Math.abs(value));
  if (value < 0)
    for (const [position, byte] of numberBytes.entries()) numberBytes[position] = ~byte;
  return numberBytes.toString("latin1");
}

/** A long text ends in its hash, so that only equal texts have equal keys. UTF-8 never has the byte 0xff. */
function encodeText(text: string): string {
  const head = text.slice(0, indexedTextBytesMax + 1);
  const bytes = head.isWellFormed() ? toUtf8(head) : Array.from(head, encodeCodePoint).join("");
  const bounded =
    bytes.length <= indexedTextBytesMax
      ? bytes
      : `${bytes.slice(0, indexedTextBytesMax)}\xff${hash("sha256", JSON.stringify(text), "base64")}`;
  return bounded.replaceAll("\x01", "\x01\x02").replaceAll("\0", "\x01\x01");
}

/** A lone surrogate gets the three bytes of its code point. */
function encodeCodePoint(character: string): string {
  if (character.isWellFormed()) return toUtf8(character);
  const code = character.charCodeAt(0);
  return String.fromCharCode(0xed, 0x80 | ((code >> 6) & 0x3f), 0x80 | (code & 0x3f));
}
