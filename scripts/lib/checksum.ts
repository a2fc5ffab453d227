/** The case of an address's letters is a checksum, which reveals nearly every mistyped digit. See EIP-55. */
import * as Address from "ox/Address";

/** @returns the first address in the text whose checksum is wrong, or null. An address in one case has no checksum. */
export function findMistypedAddress(text: string): string | null {
  const addresses = text.match(/\b0x[0-9a-fA-F]{40}\b/g) ?? [];
  const isMistyped = (address: string) =>
    /[a-f]/.test(address) && /[A-F]/.test(address) && Address.checksum(address) !== address;
  return addresses.find(isMistyped) ?? null;
}

export const checksumProblem =
  "checksum is wrong, so it has a typing mistake: copy it again from its source";
