/**
 * Maps KMS roots and app epochs to the roots of the keyring. dstack derives other secrets for each pair of a root and an
 * epoch, so the keyring treats each pair as a root.
 */
import { hash } from "node:crypto";
import { ChainError } from "../chain/errors.ts";
import type { Admission, KeyProof } from "../runtime/attestation.ts";
import { retry } from "../runtime/lib/retry.ts";
import type { Log } from "../runtime/ports.ts";
import type { KmsRoots, SecretsByRoot } from "../runtime/secrets/keyring.ts";
import { type KeyIssuer, listAppEpochs, recoverKeyIssuer } from "../tee/keyProof.ts";
import type { Enclave } from "../tee/own/enclave.ts";

export type OwnIssuerOptions = {
  /** May return an earlier result of the contract. */
  readonly readLatest: () => Promise<Admission>;
  readonly readAgain: () => Promise<Admission>;
  readonly onWaiting: (reason: string) => void;
  readonly log: Log;
  readonly signal?: AbortSignal;
};

class IssuerNotAllowed extends Error {}

/** The name of a keyring's root, in the form of an address. For epoch 0 it is the KMS root's own. */
export function toKeyringRoot({ kmsRoot, appEpoch }: KeyIssuer): string {
  return appEpoch === 0 ? kmsRoot : `0x${hash("sha256", `${kmsRoot}/${appEpoch}`).slice(0, 40)}`;
}

/** Roots and epochs only advance, so the pairs that members can have are listed oldest first. */
export function toKmsRoots(admission: Admission): KmsRoots {
  const [oldest = admission.kmsRoot, ...later] = listAppEpochs(admission.appEpochs).flatMap(
    (appEpoch) => listRoots(admission).map((kmsRoot) => toKeyringRoot({ kmsRoot, appEpoch })),
  );
  return { allowed: [oldest, ...later], generation: admission.kmsGeneration };
}

/** @returns null unless the contract allows the issuer */
export function findIssuer(proof: KeyProof, appId: string, admission: Admission): KeyIssuer | null {
  const roots = listRoots(admission);
  const issuer = recoverKeyIssuer(proof, appId, { roots, appEpochs: admission.appEpochs });
  return roots.includes(issuer.kmsRoot) ? issuer : null;
}

/**
 * Finds out which root and epoch this node's wallet comes from. If several epochs are possible, only a root that the
 * contract allows can show that, so this waits for it.
 *
 * @throws the signal's reason, once it is aborted
 */
export function identifyOwnIssuer(
  { keyProof, appId, kmsRoot }: Pick<Enclave, "keyProof" | "appId" | "kmsRoot">,
  { readLatest, readAgain, onWaiting, log, signal }: OwnIssuerOptions,
): Promise<KeyIssuer> {
  let read = readLatest;
  let hasWarned = false;
  async function identify(): Promise<KeyIssuer> {
    const admission = await read();
    if (admission.appEpochs === undefined) return { kmsRoot, appEpoch: 0 };
    const issuer = findIssuer(keyProof, appId, admission);
    if (issuer !== null) return issuer;
    const reason =
      "the contract to allow the KMS root and the app epoch of its wallet: see docs/operate/rotate-keys.md";
    if (!hasWarned) log.warn({ event: "issuer-not-allowed" }, `this node waits for ${reason}`);
    hasWarned = true;
    throw new IssuerNotAllowed(reason);
  }
  return retry(identify, {
    signal,
    isMetered: true,
    onFailure(error) {
      read = readAgain;
      if (error instanceof IssuerNotAllowed) onWaiting(error.message);
      else if (error instanceof ChainError) onWaiting(`the chain: ${error.message}`);
      else throw error;
    },
  });
}

/**
 * A boot that took its wallet for one of epoch 0 has saved its secrets under `assumedRoot`. If that was wrong, they would
 * count as former secrets, which members of older epochs may have.
 */
export function withoutMisnamedSecrets(
  saved: SecretsByRoot,
  assumedRoot: string,
  ownRoot: string,
): SecretsByRoot {
  if (assumedRoot === ownRoot) return saved;
  return Object.fromEntries(Object.entries(saved).filter(([root]) => root !== assumedRoot));
}

function listRoots({ kmsRoot, laterKmsRoots }: Admission): readonly string[] {
  return [kmsRoot, ...laterKmsRoots];
}
