/**
 * The simulated KMS's key for an app's environment. The root signs its public half, and only the app's CVMs get the other.
 *
 * @see https://github.com/Dstack-TEE/dstack, `GetAppEnvEncryptPubKey` of the KMS
 */
import { createDecipheriv, createHash } from "node:crypto";
import { x25519 } from "@noble/curves/ed25519.js";
import { z } from "zod";
import { developmentKms } from "../../../simulator/src/keys/kms.ts";
import { signRecoverable } from "../../../simulator/src/keys/secp256k1.ts";

export const environmentSchema = z.object({
  env: z.array(z.object({ key: z.string(), value: z.string() })),
});

/** @param appId 40 hex digits @param rootEpoch another epoch has another root */
export function signEnvironmentKey(appId: string, rootEpoch = 0) {
  const key = Buffer.from(x25519.getPublicKey(derivePrivateKey(appId)));
  const timestamp = Math.floor(Date.now() / 1_000);
  const sign = (hex: string) => {
    const message = Buffer.concat([
      Buffer.from("dstack-env-encrypt-pubkey:"),
      Buffer.from(hex, "hex"),
      key,
    ]);
    return Buffer.from(
      signRecoverable(message, developmentKms("dstack-cluster", rootEpoch).rootKey),
    ).toString("hex");
  };
  return {
    public_key: key.toString("hex"),
    signature: sign(appId),
    timestamp,
    signature_v1: sign(`${appId}${timestamp.toString(16).padStart(16, "0")}`),
  };
}

/** @param encrypted in hex: the sender's public key, a nonce of 12 bytes, and the output of AES-GCM. @throws Error */
export function decryptEnvironment(
  appId: string,
  encrypted: string,
): Readonly<Record<string, string>> {
  const bytes = Uint8Array.fromHex(encrypted);
  const secret = x25519.getSharedSecret(derivePrivateKey(appId), bytes.subarray(0, 32));
  const cipher = createDecipheriv("aes-256-gcm", secret, bytes.subarray(32, 44)).setAuthTag(
    bytes.subarray(-16),
  );
  const text = Buffer.concat([cipher.update(bytes.subarray(44, -16)), cipher.final()]).toString();
  return Object.fromEntries(
    environmentSchema.parse(JSON.parse(text)).env.map(({ key, value }) => [key, value]),
  );
}

function derivePrivateKey(appId: string): Uint8Array {
  return createHash("sha256").update(`dstack-cluster environment of ${appId}`).digest();
}
