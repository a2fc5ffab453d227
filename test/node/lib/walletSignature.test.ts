import {
  keccak256,
  parseSignature,
  serializeCompactSignature,
  signatureToCompactSignature,
  toHex,
} from "viem";
import { privateKeyToAccount } from "viem/accounts";
import { expect, test } from "vitest";
import { normalizeSignature, recoverHashSigner } from "../../../node/src/lib/walletSignature.ts";
import { signatureFields } from "../../../node/src/services/signed.ts";

const account = privateKeyToAccount(`0x${"17".repeat(32)}`);
const order = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n;

test("every encoding of a signature has the same signer, and is normalized to the encoding that contracts accept", async () => {
  const parities = new Set<number>();
  for (let nth = 0; nth < 8; nth += 1) {
    const hash = keccak256(toHex(nth));
    const standard = await account.sign({ hash });
    const parsed = parseSignature(standard);
    const { r, s, yParity = 0 } = parsed;
    parities.add(yParity);
    const withV = (v: number, size = 1) => r + s.slice(2) + toHex(v, { size }).slice(2);
    const highS = toHex(order - BigInt(s), { size: 32 }).slice(2);
    for (const form of [
      standard,
      standard.slice(2).toUpperCase(),
      withV(yParity),
      withV(35 + 2 * 1 + yParity),
      withV(35 + 2 * 8_453 + yParity, 2),
      serializeCompactSignature(signatureToCompactSignature(parsed)),
      r + highS + (28 - yParity).toString(16),
    ]) {
      expect(normalizeSignature(form)).toBe(standard);
      expect(recoverHashSigner(hash, form)).toBe(account.address.toLowerCase());
      expect(signatureFields.signature.parse(form)).toBe(form);
    }
  }
  expect(parities.size).toBe(2);
});

test.each([
  "",
  `0x${"11".repeat(63)}`,
  `0x${"11".repeat(64)}02`,
  `0x${"11".repeat(64)}1f`,
  `0x${"00".repeat(64)}1b`,
  `0x${"ff".repeat(64)}1b`,
])("%j is not a valid signature", (text) => {
  expect(normalizeSignature(text)).toBeNull();
});
