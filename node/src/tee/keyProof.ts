/**
 * Key derivation: the path from which dstack derives the node's wallet, and the proof that it did.
 *
 * The proof is dstack's chain of signatures from the KMS root to the node's key, in the form that the contract
 * verifies: KMS root → app key → derived key. See the contract's `KeyProof`.
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import type { MemberId } from "../consensus/state/ids.ts";
import { ClusterError } from "../errors.ts";
import type { AppEpochs, EnclaveFault, KeyProof } from "../runtime/attestation.ts";
import { type Check, check } from "./check.ts";
import { compressPublicKey, publicKeyToAddress, recoverPublicKey } from "./own/wallet.ts";

export class EnclaveError extends ClusterError<EnclaveFault> {}

export const onlyEpochZero: AppEpochs = { oldest: 0, current: 0 };

/**
 * Checks that dstack gave the wallet to this app and instance: KMS root → app key → derived key.
 *
 * @param proof from an untrusted source; 0x-hex of the right lengths
 * @param expected.instanceId 20 bytes, hex; `appId` likewise
 */
export function keyChecks(
  proof: KeyProof,
  expected: {
    readonly wallet: MemberId;
    readonly instanceId: string;
    readonly appId: string;
    readonly kmsRoot: MemberId;
    /** Further roots that are accepted. */
    readonly laterKmsRoots?: readonly MemberId[];
    readonly appEpochs?: AppEpochs | undefined;
    readonly kind?: KeyKind;
  },
): readonly Check[] {
  const { wallet, instanceId, appId, kmsRoot, laterKmsRoots = [], appEpochs, kind } = expected;
  const purpose = formatKeyPurpose(instanceId, kind);
  const [derived, app] = [proof.derivedPublicKey, proof.appPublicKey].map(readPublicKey);
  const appSigner = recoverSigner(
    derived,
    (key) => derivedMessage(purpose, key),
    proof.appSignature,
  );
  const roots: readonly string[] = [kmsRoot, ...laterKmsRoots];
  const issuer = recoverKeyIssuer(proof, appId, { roots, appEpochs });
  const epochs =
    appEpochs === undefined ? "" : `, for app epoch ${listAppEpochs(appEpochs).join(" or ")}`;
  return [
    check("derived key", wallet, derived == null ? "no key" : publicKeyToAddress(derived)),
    check("app key", app == null ? "a key" : publicKeyToAddress(app), appSigner),
    {
      name: "KMS root",
      ok: roots.includes(issuer.kmsRoot),
      expected: `${roots.join(" or ")}${epochs}`,
      actual: issuer.kmsRoot,
    },
  ];
}

/** The KMS root that signed an app key, and the app epoch for which it derived that key. */
export type KeyIssuer = { readonly kmsRoot: string; readonly appEpoch: number };

export type AllowedIssuers = {
  readonly roots: readonly string[];
  readonly appEpochs?: AppEpochs | undefined;
};

/**
 * A proof does not name its epoch, so each allowed epoch is tried until the signature recovers to an allowed root.
 *
 * @returns if there is no such epoch, the signer for the current epoch, which is "nobody" if the signature is invalid
 */
export function recoverKeyIssuer(
  proof: KeyProof,
  appId: string,
  { roots, appEpochs }: AllowedIssuers,
): KeyIssuer {
  const app = readPublicKey(proof.appPublicKey);
  const { oldest, current } = appEpochs ?? onlyEpochZero;
  for (let appEpoch = oldest; ; appEpoch += 1) {
    const toMessage = (key: Uint8Array) => issuedMessage(appId, key, appEpoch);
    const kmsRoot = recoverSigner(app, toMessage, proof.kmsSignature);
    if (appEpoch >= current || roots.includes(kmsRoot)) return { kmsRoot, appEpoch };
  }
}

/** Oldest first. */
export function listAppEpochs({ oldest, current }: AppEpochs = onlyEpochZero): readonly number[] {
  return Array.from({ length: current - oldest + 1 }, (_, position) => oldest + position);
}

/** The key as 65 bytes; null when it is not a point on the curve. */
function readPublicKey(text: string): Uint8Array | null {
  try {
    return secp256k1.Point.fromHex(`04${text.slice(2)}`).toBytes(false);
  } catch {
    return null;
  }
}

function recoverSigner(
  key: Uint8Array | null | undefined,
  toMessage: (key: Uint8Array) => Uint8Array,
  signature: string,
): string {
  if (key == null) return "nobody";
  const signer = recoverPublicKey(toMessage(key), hexToBytes(signature.slice(2)));
  return signer === null ? "nobody" : publicKeyToAddress(signer);
}

/** The message that the app's key signs for a key derived from it. */
function derivedMessage(purpose: string, derived: Uint8Array): Uint8Array {
  return keccak_256(utf8ToBytes(`${purpose}:${bytesToHex(compressPublicKey(derived))}`));
}

/** The message that the KMS root signs for an app's key. From epoch 1 on it has the epoch, as 4 big-endian bytes. */
function issuedMessage(appId: string, app: Uint8Array, appEpoch: number): Uint8Array {
  const prefix = utf8ToBytes(appEpoch === 0 ? "dstack-kms-issued:" : "dstack-kms-issued-v2:");
  const epoch = appEpoch === 0 ? "" : appEpoch.toString(16).padStart(8, "0");
  return keccak_256(concatBytes(prefix, hexToBytes(`${appId}${epoch}`), compressPublicKey(app)));
}

/**
 * The path and purpose for which dstack derives the key. dstack's signature covers the purpose, which names the
 * instance. It does not cover the path, which determines the key. So the path may contain a secret of this instance.
 *
 * @param secret hex; null if every instance of the app may derive this instance's key
 */
export function getWalletDerivation(
  instanceId: string,
  secret: string | null,
): { path: string; purpose: string } {
  const path = `cluster-node/${instanceId}${secret === null ? "" : `/${secret}`}`;
  return { path, purpose: formatKeyPurpose(instanceId) };
}

/** The purpose of a key. A key of one kind is never accepted as the other. */
export type KeyKind = "node" | "workload";

export function formatKeyPurpose(instanceId: string, kind: KeyKind = "node"): string {
  return `cluster-${kind}:${instanceId}`;
}

export type ProvenKey = {
  readonly proof: KeyProof;
  /**
   * Address of the KMS root that signed, if the key is of app epoch 0. The guest agent does not report the epoch, so for
   * later epochs this is another address, which only tells app keys apart. `recoverKeyIssuer` finds the real root.
   */
  readonly kmsRoot: MemberId;
};

/**
 * @param response the result of GetKey for `purpose`; signatures are r ‖ s ‖ v with v 0 or 1
 * @param appId 20 bytes, hex
 * @throws EnclaveError enclave.malformed when the signatures have another form
 */
export function proveKey(
  response: { readonly key: Uint8Array; readonly signatureChain: readonly Uint8Array[] },
  purpose: string,
  appId: string,
): ProvenKey {
  const derived = secp256k1.getPublicKey(response.key, false);
  const [appSignature, kmsSignature] = response.signatureChain;
  if (appSignature === undefined || kmsSignature === undefined) {
    throw malformed("its signature chain has fewer than two signatures");
  }

  const app = recoverPublicKey(derivedMessage(purpose, derived), appSignature);
  if (app === null) throw malformed("the first signature of its chain recovers to no key");

  const kms = recoverPublicKey(issuedMessage(appId, app, 0), kmsSignature);
  if (kms === null) throw malformed("the second signature of its chain recovers to no key");

  const hex = (bytes: Uint8Array) => `0x${bytesToHex(bytes)}`;
  return {
    kmsRoot: publicKeyToAddress(kms),
    proof: {
      derivedPublicKey: hex(derived.subarray(1)),
      appPublicKey: hex(app.subarray(1)),
      appSignature: hex(appSignature),
      kmsSignature: hex(kmsSignature),
    },
  };
}

function malformed(reason: string): EnclaveError {
  return new EnclaveError(
    { code: "enclave.malformed", reason },
    `the guest agent's response to GetKey is unusable: ${reason}`,
  );
}
