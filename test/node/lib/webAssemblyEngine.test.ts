import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import * as Engine from "ox/Engine";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { recoverHashSigner } from "../../../node/src/lib/walletSignature.ts";
import { withDeadline } from "../../../node/src/runtime/hosting/deadline.ts";

function expectSameAsJavaScript(): void {
  for (let nth = 0; nth < 12; nth += 1) {
    // About half of these values of r belong to no point.
    const r = keccak_256(Uint8Array.of(nth));
    const s = keccak_256(r);
    const hash = keccak_256(s);
    const parity = nth % 2;
    let expected: string | null = null;
    try {
      const signature = secp256k1.Signature.fromBytes(
        Uint8Array.of(parity, ...r, ...s),
        "recovered",
      );
      const key = signature.recoverPublicKey(hash).toBytes(false);
      expected = Hex.fromBytes(keccak_256(key.subarray(1)).subarray(12));
    } catch {
      // This is not a signature.
    }
    const text = Hex.fromBytes(Uint8Array.of(...r, ...s, parity));
    expect(recoverHashSigner(Hex.fromBytes(hash), text)).toBe(expected);
  }
}

test("the first recovery installs WebAssembly, which gives the same results, also after terminations", async () => {
  recoverHashSigner(`0x${"11".repeat(32)}`, `0x${"11".repeat(64)}1b`);
  await expect.poll(() => Engine.get().Secp256k1?.recoverPublicKey).toBeDefined();
  expectSameAsJavaScript();

  const large = new Uint8Array(100_000);
  const endless = () => {
    for (;;) Hash.keccak256(large);
  };
  expect(() => withDeadline(1, endless)).toThrow("it was terminated");
  expectSameAsJavaScript();
});
