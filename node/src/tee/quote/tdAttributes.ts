/**
 * The attributes of a trust domain: 64 bits that its host chose when it created the domain. Most of them expose the domain's state to the host or turn off a protection.
 *
 * @see Intel TDX Module Base Architecture Specification, TD attributes
 */
import type { Check } from "../check.ts";

const bitNames: Readonly<Record<number, string>> = {
  0: "DEBUG",
  4: "HGS_PLUS_PROF",
  5: "PERF_PROF",
  6: "PMT_PROF",
  27: "LASS",
  28: "SEPT_VE_DISABLE",
  29: "MIGRATABLE",
  30: "PKS",
  31: "KL",
  62: "TPA",
  63: "PERFMON",
};
const debugBit = 0;
const requiredBit = 28;
/** These bits only affect the domain's own use of the processor, and reveal nothing to its host. */
const harmlessBits = new Set([30, 31, 63]);

/** @param attributes 8 bytes as in the quote, little-endian, hex */
export function tdAttributeChecks(attributes: string): readonly Check[] {
  const bytes = Buffer.from(attributes, "hex");
  const isSet = (bit: number): boolean => (((bytes[bit >> 3] ?? 0) >> (bit & 7)) & 1) === 1;
  const bits = Array.from({ length: 64 }, (_, bit) => bit);
  const isWrong = (bit: number): boolean =>
    bit === requiredBit ? !isSet(bit) : bit !== debugBit && isSet(bit) && !harmlessBits.has(bit);
  const wrongBits = bits
    .filter(isWrong)
    .map((bit) => `${formatBit(bit)} ${isSet(bit) ? "set" : "clear"}`);
  return [
    {
      name: "debug attribute",
      ok: !isSet(debugBit),
      expected: "clear",
      actual: isSet(debugBit) ? "set (the host can read this machine's memory)" : "clear",
    },
    {
      name: "TD attributes",
      ok: wrongBits.length === 0,
      expected: "SEPT_VE_DISABLE set, no others but PKS, KL, PERFMON",
      actual: wrongBits.length === 0 ? attributes : `${attributes} (${wrongBits.join(", ")})`,
    },
  ];
}

const formatBit = (bit: number): string => bitNames[bit] ?? `bit ${bit}`;
