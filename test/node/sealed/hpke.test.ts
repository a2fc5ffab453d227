import { hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { expect, test } from "vitest";
import { generateKeyPair, open, seal } from "../../../node/src/sealed/hpke.ts";

/** RFC 9180, appendix A.1.1. */
const vector = {
  privateKey: hexToBytes("4612c550263fc8ad58375df3f557aac531d26850903e55a9f23f21d8534e8ac8"),
  sealed: hexToBytes(
    "37fda3567bdbd628e88668c3c8d7e97d1d1253b6d4ea6d44c150f741f1bf4431" +
      "f938558b5d72f1a23810b4be2ab4f84331acc02fc97babc53a52ae8218a355a96d8770ac83d07bea87e13c512a",
  ),
  bound: { info: utf8ToBytes("Ode on a Grecian Urn"), aad: utf8ToBytes("Count-0") },
};
const text = utf8ToBytes("Beauty is truth, truth beauty");

test("HPKE open decrypts the test vector of RFC 9180", async () => {
  const { privateKey, sealed, bound } = vector;
  expect(await open(privateKey, sealed, bound)).toEqual(text);
});

test("an HPKE message can be decrypted only with the recipient's key and the same context", async () => {
  const { bound } = vector;
  const [ours, others] = await Promise.all([generateKeyPair(), generateKeyPair()]);
  const sealed = await seal(ours.publicKey, text, bound);
  expect(await open(ours.privateKey, sealed, bound)).toEqual(text);
  expect(await seal(ours.publicKey, text, bound)).not.toEqual(sealed);
  const elsewhere = { ...bound, aad: utf8ToBytes("Count-1") };
  const otherwise = { ...bound, info: utf8ToBytes("Ode") };
  await expect(open(others.privateKey, sealed, bound)).rejects.toThrow();
  await expect(open(ours.privateKey, sealed, elsewhere)).rejects.toThrow();
  await expect(open(ours.privateKey, sealed, otherwise)).rejects.toThrow();
  await expect(open(ours.privateKey, sealed.subarray(0, 40), bound)).rejects.toThrow();
});

test("HPKE seal rejects a public key of low order", async () => {
  await expect(seal(new Uint8Array(32), text, vector.bound)).rejects.toThrow();
});
