/**
 * Has ox recover keys and compute Keccak in its WebAssembly modules, which are twenty and five times as fast as its
 * JavaScript. Both give the same results, so callers need not wait for the modules.
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import * as Engine from "ox/Engine";
import * as Hash from "ox/wasm/Hash";
import * as Secp256k1 from "ox/wasm/Secp256k1";

let installation: Promise<void> | undefined;

/** Never rejects. If a web page's policy forbids WebAssembly, the JavaScript stays in use. */
export function installWebAssemblyEngine(): Promise<void> {
  installation ??= Promise.all([Secp256k1.engine(), Hash.engine()]).then(
    ([curve, hashes]) =>
      Engine.set({
        Secp256k1: { recoverPublicKey: untilTerminated(curve.recoverPublicKey, recoverPublicKey) },
        Hash: { keccak256: untilTerminated(hashes.keccak256, keccak_256) },
      }),
    () => undefined,
  );
  return installation;
}

function recoverPublicKey(signature: Uint8Array, hash: Uint8Array): Uint8Array {
  return secp256k1.Signature.fromBytes(signature, "recovered")
    .recoverPublicKey(hash)
    .toBytes(false);
}

/**
 * A service's code may be terminated inside a module (runtime/hosting/deadline.ts), which then never frees that part of its
 * stack. After many such calls the stack would overflow, so the module is not used again.
 */
function untilTerminated<Inputs extends unknown[], Result>(
  inModule: (...inputs: Inputs) => Result,
  inJavaScript: (...inputs: Inputs) => Result,
): (...inputs: Inputs) => Result {
  let isInside = false;
  return (...inputs) => {
    if (isInside) return inJavaScript(...inputs);
    isInside = true;
    try {
      return inModule(...inputs);
    } finally {
      isInside = false;
    }
  };
}
