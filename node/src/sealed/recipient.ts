/**
 * A member's private key, ready to decrypt requests.
 *
 * The `hpke` package runs the protocol, but on the synchronous primitives of Node.js. With Web Crypto, each request would
 * take twenty jobs of the thread pool, which also writes the journal, and as many turns of a busy event loop.
 */
import { createCipheriv, createDecipheriv, createHmac, decapsulate, KeyObject } from "node:crypto";
import type { AEAD, KDF } from "hpke";
import type { Recipient } from "./encapsulation.ts";
import { concatBytes, loadAlgorithms } from "./hpke.ts";

const tagBytes = 16;

export async function createRecipient(privateKey: Uint8Array): Promise<Recipient> {
  const { CipherSuite, KEM_DHKEM_X25519_HKDF_SHA256 } = await import("hpke");
  const standard = await loadAlgorithms();
  const key = await standard.suite.DeserializePrivateKey(privateKey, true);
  const keyObject = KeyObject.from(key);
  const kdf: KDF = {
    ...standard.kdf,
    Extract: async (salt, material) => createHmac("sha256", salt).update(material).digest(),
    // One block is enough for every key and nonce of this suite.
    Expand: async (secret, info, length) =>
      createHmac("sha256", secret).update(info).update("\x01").digest().subarray(0, length),
  };
  const aead: AEAD = { ...standard.aead, Seal: encrypt, Open: decrypt };
  const kem = {
    ...KEM_DHKEM_X25519_HKDF_SHA256(),
    Decap: async (ephemeral: Uint8Array) => decapsulate(keyObject, ephemeral),
  };
  const suite = new CipherSuite(
    () => kem,
    () => kdf,
    () => aead,
  );
  return async (ephemeral, info) => {
    const context = await suite.SetupRecipient(key, ephemeral, { info });
    return { ephemeral, context, algorithms: { kdf, aead } };
  };
}

async function encrypt(...[key, nonce, associatedData, plaintext]: Parameters<AEAD["Seal"]>) {
  const cipher = createCipheriv("aes-128-gcm", key, nonce).setAAD(associatedData);
  return concatBytes(cipher.update(plaintext), cipher.final(), cipher.getAuthTag());
}

async function decrypt(...[key, nonce, associatedData, sealed]: Parameters<AEAD["Open"]>) {
  const decipher = createDecipheriv("aes-128-gcm", key, nonce, { authTagLength: tagBytes });
  decipher.setAAD(associatedData).setAuthTag(sealed.subarray(-tagBytes));
  return concatBytes(decipher.update(sealed.subarray(0, -tagBytes)), decipher.final());
}
