import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  add,
  derivePublicKey,
  openAmount,
  sealAmount,
  sealedAmount,
  subtract,
} from "../../../../node/src/optional/deployments/sealedCapacity.ts";

const secret = "5e".repeat(32);
const publicKey = derivePublicKey(secret);
const amountMax = 2 ** 24;
const amount = fc.integer({ min: 0, max: amountMax });

test("an encrypted amount decrypts to the remainder after subtractions, even if that is negative", async () => {
  await fc.assert(
    fc.property(amount, amount, amount, async (total, subtracted, added) => {
      const left = add(subtract(sealAmount(publicKey, total), subtracted), added);
      const expected = total - subtracted + added;
      fc.pre(expected <= amountMax);
      expect(sealedAmount.parse(left)).toBe(left);
      expect(await openAmount(secret, left)).toBe(expected);
    }),
    { numRuns: 50 },
  );
});

// Amounts up to 16,384 are in a table. 32,769 is a giant step.
test.each([0, 1, 16_384, 16_385, 32_768, 32_769, 32_770, 65_538, 512 * 32_769, amountMax])(
  "the amount %i decrypts correctly, both positive and negative",
  async (edge) => {
    const nothing = sealAmount(publicKey, 0);
    expect(await openAmount(secret, add(nothing, edge))).toBe(edge);
    expect(await openAmount(secret, subtract(nothing, edge))).toBe(0 - edge);
  },
);

test("an amount that is out of range, or encrypted to another key, decrypts to null", async () => {
  const sealed = sealAmount(publicKey, 4_096);
  expect(await openAmount(secret, add(sealed, 2 * amountMax))).toBeNull();
  expect(await openAmount(secret, subtract(sealed, 2 * amountMax))).toBeNull();
  expect(await openAmount("5f".repeat(32), sealed)).toBeNull();
});

test("encrypting the same amount twice gives different ciphertexts", () => {
  const [one, other] = [sealAmount(publicKey, 7), sealAmount(publicKey, 7)];
  expect(one.slice(0, 66)).not.toBe(other.slice(0, 66));
  expect(one.slice(66)).not.toBe(other.slice(66));
});

test("a secret above the curve's order is a valid key", async () => {
  const highest = "ff".repeat(32);
  expect(await openAmount(highest, sealAmount(derivePublicKey(highest), 12))).toBe(12);
});

test("only whole numbers within the range can be encrypted", () => {
  for (const wrong of [-1, 0.5, amountMax + 1, Number.NaN]) {
    expect(() => sealAmount(publicKey, wrong)).toThrow(
      "expected a whole number from 0 to 16777216",
    );
  }
  expect(() => subtract(sealAmount(publicKey, 1), 0.5)).toThrow("not an integer");
});

test("malformed encrypted amounts are refused", async () => {
  const sealed = sealAmount(publicKey, 1);
  for (const wrong of ["", sealed.slice(66), sealed.toUpperCase(), `${sealed}00`, `04${sealed}`]) {
    expect(sealedAmount.safeParse(wrong).success).toBe(false);
  }
  // No point of the curve has this x.
  const offCurve = `02${"00".repeat(32)}`;
  await expect(openAmount(secret, offCurve + sealed.slice(66))).rejects.toThrow("bad point");
  expect(() => add(sealed.slice(0, 66) + offCurve, 1)).toThrow("bad point");
});
