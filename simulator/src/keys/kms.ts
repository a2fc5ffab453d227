/**
 * A minimal key management service: two root keys, and the keys that it issues to an app.
 *
 * It provides no security, because the root keys are derived from a seed that anyone may know. A verifier that accepts
 * keys of a development root accepts everyone.
 */
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { deriveSecret } from "./kdf.ts";
import { p256Spki } from "./p256.ts";
import { accountAddress, compressedPublicKey, signRecoverable } from "./secp256k1.ts";

export type Kms = {
  /** The secp256k1 root key. Contracts accept it as the origin of app keys. */
  readonly rootKey: Uint8Array;
  /** The key of the P-256 root CA. It signs the apps' CA certificates, and identifies the key provider. */
  readonly authorityKey: Uint8Array;
};

/** The keys of one app. They are derived from the root keys and the app id, so all instances share them. */
export type AppKeys = {
  readonly appKey: Uint8Array;
  /** 65 bytes: the root's signature over the app id and the app's public key. */
  readonly kmsSignature: Uint8Array;
  readonly authorityKey: Uint8Array;
};

/**
 * A development KMS whose root keys are derived from `seed`, so that keys stay the same after a restart.
 * @param rootEpoch how often the KMS has rotated its root
 */
export function developmentKms(seed: string, rootEpoch = 0): Kms {
  const root = utf8ToBytes(rootEpoch === 0 ? seed : `${seed}:root-epoch:${rootEpoch}`);
  return {
    rootKey: deriveSecret(root, utf8ToBytes("development-kms-root")),
    authorityKey: deriveSecret(root, utf8ToBytes("development-kms-authority")),
  };
}

/**
 * @param appId 20 bytes
 * @param appEpoch how often the app's owner has rotated its key
 */
export function issueAppKeys(kms: Kms, appId: Uint8Array, appEpoch = 0): AppKeys {
  const isRotated = appEpoch !== 0;
  const epoch = hexToBytes(isRotated ? appEpoch.toString(16).padStart(8, "0") : "");
  const context = isRotated ? [utf8ToBytes("app-epoch-v1:"), epoch] : [];
  const appKey = deriveSecret(kms.rootKey, appId, utf8ToBytes("app-key"), ...context);
  const signedMessage = concatBytes(
    utf8ToBytes(isRotated ? "dstack-kms-issued-v2:" : "dstack-kms-issued:"),
    appId,
    epoch,
    compressedPublicKey(appKey),
  );
  return {
    appKey,
    kmsSignature: signRecoverable(signedMessage, kms.rootKey),
    authorityKey: deriveSecret(kms.authorityKey, appId, utf8ToBytes("app-ca"), ...context),
  };
}

/** The Ethereum address of the secp256k1 root key, by which contracts identify that key. */
export function kmsRootAddress(kms: Kms): string {
  return accountAddress(kms.rootKey);
}

/** Returns JSON text. The id is the root CA's public key, not the secp256k1 root's public key. */
export function keyProviderInfo(kms: Kms): string {
  return JSON.stringify({ name: "kms", id: bytesToHex(p256Spki(kms.authorityKey)) });
}
