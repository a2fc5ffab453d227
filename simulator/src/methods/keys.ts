import { bytesToHex } from "@noble/hashes/utils.js";
import type { Fields } from "../http/fields.ts";
import type { Instance } from "../instance.ts";
import { deriveKey, type KeyAlgorithm, signatureChain } from "../keys/derived.ts";
import { RefusedRequest } from "../refusal.ts";

export type KeyResponse = { readonly key: string; readonly signature_chain: readonly string[] };

/** GetKey: returns the secret at `path`, and the signature chain for `purpose` that links it to the KMS root. */
export function getKey(instance: Instance, fields: Fields): KeyResponse {
  const { keys } = instance.app;
  const algorithm = keyAlgorithm(instance, fields.text("algorithm"));
  const { secret, publicKey } = deriveKey(keys, fields.text("path"), algorithm);
  const chain = signatureChain(keys, fields.text("purpose"), publicKey);
  return { key: bytesToHex(secret), signature_chain: chain.map((part) => bytesToHex(part)) };
}

function keyAlgorithm(instance: Instance, name: string): KeyAlgorithm {
  if (name === "" || name === "secp256k1" || name === "k256") return "secp256k1";
  if (name === "ed25519" && instance.app.settings.agentVersion.supportsSigning) return "ed25519";
  throw new RefusedRequest("Unsupported algorithm");
}
