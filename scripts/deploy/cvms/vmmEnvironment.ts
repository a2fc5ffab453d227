/**
 * Encrypts a member's environment for its CVM. The VMM relays the KMS's key, so the KMS's root must have signed that.
 * Newer images take a *sealed* environment, which is the only kind that works after a rotation of the app's key.
 *
 * @see https://github.com/Dstack-TEE/dstack 0bb0719d, docs/sealed-env.md
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { encryptEnvVars } from "@phala/dstack-sdk/encrypt-env-vars";
import { AEAD_AES_256_GCM, CipherSuite, KDF_HKDF_SHA256, KEM_DHKEM_X25519_HKDF_SHA256 } from "hpke";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { rootKeyToAddress } from "../../deploymentState/kms.ts";
import { type App, toLowerHex } from "./provider.ts";
import type { VmmApi } from "./vmmApi.ts";
import { HopelessError } from "./wait.ts";

type Recipient = Pick<App, "contract" | "kmsRoot">;
type Entries = { key: string; value: string }[];

/** A host could replay the key of an epoch that has leaked. */
const keyAgeSecondsMax = 300;

const hexBytes = (count: number) =>
  z
    .string()
    .regex(new RegExp(`^(0x)?[0-9a-f]{${2 * count}}$`, "i"))
    .transform(toLowerHex);
const keySchema = z.object({ public_key: hexBytes(32), timestamp: z.int().nonnegative() });
const legacyKeySchema = keySchema.extend({ signature_v1: hexBytes(65) });
const sealedKeySchema = keySchema.extend({
  signature: hexBytes(65),
  root_epoch: z.uint32().default(0),
  app_epoch: z.uint32().default(0),
});

/** @returns the field of the request. @throws HopelessError if the key is not the KMS's present one */
export async function sealEnvironment(api: VmmApi, app: Recipient, env: Entries) {
  const key = await api.query("GetSealedEnvPubKey", sealedKeySchema, {
    app_id: app.contract.slice(2),
  });
  const { root_epoch, app_epoch, public_key, timestamp } = key;
  const message = Hex.concat(
    Hex.fromString("dstack-sealed-env-pubkey-v1:"),
    app.contract,
    Hex.fromNumber(root_epoch, { size: 4 }),
    Hex.fromNumber(app_epoch, { size: 4 }),
    public_key,
    Hex.fromNumber(timestamp, { size: 8 }),
  );
  requireFreshSignature(app, message, key.signature, timestamp);
  const suite = new CipherSuite(KEM_DHKEM_X25519_HKDF_SHA256, KDF_HKDF_SHA256, AEAD_AES_256_GCM);
  const { encapsulatedSecret, ciphertext } = await suite.Seal(
    await suite.DeserializePublicKey(Hex.toBytes(public_key)),
    Buffer.from(JSON.stringify({ env })),
    { info: Buffer.from(`dstack-sealed-env-v1:${root_epoch}:${app_epoch}`) },
  );
  const envelope = {
    version: 1,
    root_epoch,
    app_epoch,
    enc: Buffer.from(encapsulatedSecret).toString("base64"),
    ciphertext: Buffer.from(ciphertext).toString("base64"),
  };
  return { sealed_env: Buffer.from(JSON.stringify(envelope)).toString("hex") };
}

/** The same for an image or a VMM that knows no sealed environment. */
export async function encryptEnvironment(api: VmmApi, app: Recipient, env: Entries) {
  const key = await api.query("GetAppEnvEncryptPubKey", legacyKeySchema, {
    app_id: app.contract.slice(2),
  });
  const message = Hex.concat(
    Hex.fromString("dstack-env-encrypt-pubkey:"),
    app.contract,
    Hex.fromNumber(key.timestamp, { size: 8 }),
    key.public_key,
  );
  requireFreshSignature(app, message, key.signature_v1, key.timestamp);
  return { encrypted_env: await encryptEnvVars(env, key.public_key) };
}

function requireFreshSignature(
  { kmsRoot }: Recipient,
  message: Hex.Hex,
  signature: Hex.Hex,
  timestamp: number,
): void {
  if (recoverSigner(message, Hex.toBytes(signature)) !== kmsRoot) {
    throw new HopelessError(
      `the VMM's key for the environment is not signed by the KMS root ${kmsRoot}, so the environment was not sent: check the KMS in its vmm.toml`,
    );
  }
  const ageSeconds = Math.round(Date.now() / 1_000 - timestamp);
  if (Math.abs(ageSeconds) <= keyAgeSecondsMax) return;
  throw new HopelessError(
    `the VMM's key for the environment was signed ${ageSeconds} s ago, so the environment was not sent: expected at most ${keyAgeSecondsMax} s; check the clocks here and at the KMS`,
  );
}

/** @returns null if the bytes are not a signature */
function recoverSigner(message: Hex.Hex, signature: Uint8Array): string | null {
  try {
    const point = secp256k1.Signature.fromBytes(signature.subarray(0, 64), "compact")
      .addRecoveryBit(signature[64] ?? 0)
      .recoverPublicKey(keccak_256(Hex.toBytes(message)));
    return rootKeyToAddress(`0x${point.toHex()}`);
  } catch {
    return null;
  }
}
