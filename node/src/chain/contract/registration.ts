/** The data that a boot reports to the contract when it registers. */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import type { Registration } from "../../runtime/ports.ts";

/** @param quote raw TDX quote, hex. The contract stores its keccak256 hash for auditors. */
export function createRegistration(
  boot: Omit<Registration, "quoteHash">,
  quote: string,
): Registration {
  return { ...boot, quoteHash: `0x${bytesToHex(keccak_256(hexToBytes(quote)))}` };
}
