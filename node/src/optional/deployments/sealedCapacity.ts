/**
 * Encrypts capacity so that only members can read it. A member publishes its capacity encrypted. Anyone can subtract
 * the requirements of deployments from the ciphertext. Members can decrypt the remainder, because they share a secret
 * from dstack.
 *
 * It does not provide integrity. A member may publish any amount, and whoever can write a row can change its content.
 * Accept rows only from members' reports: anybody else who could get ciphertexts decrypted could learn other members'
 * amounts.
 *
 * It does not provide secrecy from observers who see which deployments were refused at which member. Each refusal
 * reveals an upper bound, and anyone who may deploy can probe until they know the amount.
 *
 * Subtraction does not re-randomize the ciphertext. Doing so would hide which ciphertext was derived from which, and by
 * what amount, but that amount is a deployment's requirement, which is public anyway. Sealing uses fresh randomness
 * each time, so that nobody can tell whether a member has published the same amount again.
 *
 * @see ElGamal encryption, with the amount as an exponent, over secp256k1
 */
import { setImmediate as endOfTurn } from "node:timers/promises";
import { mapHashToField } from "@noble/curves/abstract/modular.js";
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { hexToBytes } from "@noble/hashes/utils.js";
import { z } from "../../framework/service.ts";
import { amountMax, amountToPoint, pointToAmount } from "./sealedCapacity/amounts.ts";

const { Point } = secp256k1;
const { Fn } = Point;

/** Two points, compressed, in hex: the randomness, and the masked amount. */
export const sealedAmount = z
  .string()
  .regex(/^(0[23][0-9a-f]{64}){2}$/, "expected an amount as members seal it: 66 bytes, in hex");
const pointDigits = 66;

/** @param secret 32 bytes, hex @returns the key for `sealAmount`: a point, compressed, in hex */
export function derivePublicKey(secret: string): string {
  return Point.BASE.multiply(derivePrivateKey(secret)).toHex();
}

/**
 * @param amount a whole number of any unit, such as MiB or hundredths of a CPU, from 0 to 2^24
 * @throws Error for any other amount, or an invalid public key
 */
export function sealAmount(publicKey: string, amount: number): string {
  if (!Number.isInteger(amount) || amount < 0 || amount > amountMax) {
    throw new Error(`expected a whole number from 0 to ${amountMax} to seal, got ${amount}`);
  }
  const random = Fn.fromBytes(secp256k1.utils.randomSecretKey());
  const mask = Point.fromHex(publicKey).multiply(random);
  return Point.BASE.multiply(random).toHex() + mask.add(amountToPoint(amount)).toHex();
}

/** @param amount a whole number @throws Error for any other number, or an invalid sealed amount */
export function add(sealed: string, amount: number): string {
  const masked = Point.fromHex(sealed.slice(pointDigits));
  return sealed.slice(0, pointDigits) + masked.add(amountToPoint(amount)).toHex();
}

/** Like `add`, but subtracts. The result may be negative. */
export function subtract(sealed: string, amount: number): string {
  return add(sealed, -amount);
}

/**
 * Decrypts an amount. This takes about 5 ms, in a separate turn of the event loop. Rejects with an Error for an invalid
 * sealed amount.
 *
 * @param secret 32 bytes, hex
 * @returns the amount, which is negative if too much was subtracted; null if its magnitude exceeds 2^24, or if it was
 * sealed to another key
 */
export async function openAmount(secret: string, sealed: string): Promise<number | null> {
  await endOfTurn();
  const masked = Point.fromHex(sealed.slice(pointDigits));
  const random = Point.fromHex(sealed.slice(0, pointDigits));
  return pointToAmount(masked.subtract(random.multiply(derivePrivateKey(secret))));
}

/** Reduced from twice as many bits as the key has, so that all keys are equally likely. */
function derivePrivateKey(secret: string): bigint {
  return Fn.fromBytes(mapHashToField(sha512(hexToBytes(secret)), Fn.ORDER));
}
