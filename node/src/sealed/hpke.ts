/**
 * Encrypts bytes to a public key, with the `hpke` package. Only the holder of the private key can decrypt them.
 *
 * This file fixes the cipher suite and passes keys as raw bytes. It does not need Node.js. Browsers offer the Web Crypto
 * API that it needs only on pages served over TLS or from localhost.
 *
 * @see RFC 9180: base mode, one message; DHKEM(X25519, HKDF-SHA256), HKDF-SHA256, AES-128-GCM
 */
import type { RecipientContext, SenderContext } from "hpke";

export type Bytes = Uint8Array<ArrayBuffer>;
export type KeyPair = { readonly privateKey: Bytes; readonly publicKey: Bytes };

/** Both sides have to use the same values, or decryption fails. */
export type Binding = {
  /** The purpose of the message. */
  readonly info: Uint8Array;
  /** Associated data, such as the owner of the message. */
  readonly aad: Uint8Array;
};

/** The length of a private, public or encapsulated key. */
export const keyBytes = 32;

let algorithms: ReturnType<typeof importAlgorithms> | undefined;

/** Loads the package on first use, because most nodes and clients never encrypt with it. */
export function loadAlgorithms(): ReturnType<typeof importAlgorithms> {
  algorithms ??= importAlgorithms();
  return algorithms;
}

async function importAlgorithms() {
  const { CipherSuite, KEM_DHKEM_X25519_HKDF_SHA256, KDF_HKDF_SHA256, AEAD_AES_128_GCM } =
    await import("hpke");
  return {
    suite: new CipherSuite(KEM_DHKEM_X25519_HKDF_SHA256, KDF_HKDF_SHA256, AEAD_AES_128_GCM),
    kdf: KDF_HKDF_SHA256(),
    aead: AEAD_AES_128_GCM(),
  };
}

/** Returns the encapsulated key, followed by the ciphertext. Rejects if the public key is invalid. */
export async function seal(
  publicKey: Uint8Array,
  plaintext: Uint8Array,
  { info, aad }: Binding,
): Promise<Bytes> {
  const { ephemeral, context } = await setupSender(publicKey, info);
  return concatBytes(ephemeral, await context.Seal(plaintext, aad));
}

/** Rejects if the message was sealed to another key, or with another binding. */
export async function open(
  privateKey: Uint8Array,
  sealed: Uint8Array,
  { info, aad }: Binding,
): Promise<Uint8Array> {
  const context = await setupRecipient(privateKey, sealed.subarray(0, keyBytes), info);
  return context.Open(sealed.subarray(keyBytes), aad);
}

/** @returns `ephemeral` is the encapsulated key, which has to be sent to the recipient */
export async function setupSender(
  publicKey: Uint8Array,
  info: Uint8Array,
): Promise<{ readonly ephemeral: Uint8Array; readonly context: SenderContext }> {
  const { suite } = await loadAlgorithms();
  const recipient = await suite.DeserializePublicKey(publicKey);
  const { encapsulatedSecret, ctx } = await suite.SetupSender(recipient, { info });
  return { ephemeral: encapsulatedSecret, context: ctx };
}

async function setupRecipient(
  privateKey: Uint8Array,
  ephemeral: Uint8Array,
  info: Uint8Array,
): Promise<RecipientContext> {
  const { suite } = await loadAlgorithms();
  // Without the public key, the package would call an experimental API, about which Node.js prints a warning.
  const keyPair = {
    privateKey: await suite.DeserializePrivateKey(privateKey, true),
    publicKey: await suite.DeserializePublicKey(await derivePublicKey(privateKey)),
  };
  return suite.SetupRecipient(keyPair, ephemeral, { info });
}

export async function generateKeyPair(): Promise<KeyPair> {
  const { suite } = await loadAlgorithms();
  const { privateKey, publicKey } = await suite.GenerateKeyPair(true);
  return {
    privateKey: new Uint8Array(await suite.SerializePrivateKey(privateKey)),
    publicKey: new Uint8Array(await suite.SerializePublicKey(publicKey)),
  };
}

/** Rejects if the private key does not have 32 bytes. */
export async function derivePublicKey(privateKey: Uint8Array): Promise<Bytes> {
  const { suite } = await loadAlgorithms();
  const key = await suite.DeserializePrivateKey(privateKey, true);
  // The package has no function for this, but the JWK of a private key includes the public key, in base64url.
  const { x = "" } = await crypto.subtle.exportKey("jwk", key);
  const binary = atob(x.replaceAll("-", "+").replaceAll("_", "/"));
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}

export function concatBytes(...parts: readonly Uint8Array[]): Bytes {
  const result = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    result.set(part, offset);
    offset += part.length;
  }
  return result;
}
