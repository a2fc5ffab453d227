/**
 * The simulated KMS's key for a sealed environment. Each root has its own, and the app's epoch is always 0.
 *
 * @see https://github.com/Dstack-TEE/dstack 0bb0719d, docs/sealed-env.md
 */
import { hkdfSync } from "node:crypto";
import { x25519 } from "@noble/curves/ed25519.js";
import { AEAD_AES_256_GCM, CipherSuite, KDF_HKDF_SHA256, KEM_DHKEM_X25519_HKDF_SHA256 } from "hpke";
import { z } from "zod";
import { developmentKms } from "../../../simulator/src/keys/kms.ts";
import { signRecoverable } from "../../../simulator/src/keys/secp256k1.ts";
import { environmentSchema } from "./environmentKey.ts";

const seed = "dstack-cluster";
const envelopeSchema = z.object({
  version: z.literal(1),
  root_epoch: z.uint32(),
  app_epoch: z.literal(0),
  enc: z.base64(),
  ciphertext: z.base64(),
});

/** @param appId 40 hex digits */
export function signSealingKey(appId: string, rootEpoch: number) {
  const key = x25519.getPublicKey(derivePrivateKey(appId, rootEpoch)).toHex();
  const timestamp = Math.floor(Date.now() / 1_000);
  const toHex = (value: number, bytes: number) => value.toString(16).padStart(2 * bytes, "0");
  const fields = [appId, toHex(rootEpoch, 4), toHex(0, 4), key, toHex(timestamp, 8)];
  const message = Buffer.concat([
    Buffer.from("dstack-sealed-env-pubkey-v1:"),
    Buffer.from(fields.join(""), "hex"),
  ]);
  const signature = signRecoverable(message, developmentKms(seed, rootEpoch).rootKey);
  return {
    public_key: key,
    root_epoch: rootEpoch,
    app_epoch: 0,
    timestamp,
    signature: signature.toHex(),
  };
}

/** @param sealed the envelope's JSON, in hex. @throws Error */
export async function openEnvironment(
  appId: string,
  sealed: string,
): Promise<Readonly<Record<string, string>>> {
  const { root_epoch, enc, ciphertext } = envelopeSchema.parse(
    JSON.parse(new TextDecoder().decode(Uint8Array.fromHex(sealed))),
  );
  const suite = new CipherSuite(KEM_DHKEM_X25519_HKDF_SHA256, KDF_HKDF_SHA256, AEAD_AES_256_GCM);
  const key = derivePrivateKey(appId, root_epoch);
  const plaintext = await suite.Open(
    {
      privateKey: await suite.DeserializePrivateKey(key),
      publicKey: await suite.DeserializePublicKey(x25519.getPublicKey(key)),
    },
    Uint8Array.fromBase64(enc),
    Uint8Array.fromBase64(ciphertext),
    { info: Buffer.from(`dstack-sealed-env-v1:${root_epoch}:0`) },
  );
  const { env } = environmentSchema.parse(JSON.parse(Buffer.from(plaintext).toString()));
  return Object.fromEntries(env.map(({ key, value }) => [key, value]));
}

function derivePrivateKey(appId: string, rootEpoch: number): Uint8Array {
  const { authorityKey } = developmentKms(seed, rootEpoch);
  return new Uint8Array(
    hkdfSync("sha256", authorityKey, "dstack-sealed-env-v1", Buffer.from(appId, "hex"), 32),
  );
}
