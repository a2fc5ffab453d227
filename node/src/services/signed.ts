/**
 * Calls on behalf of an Ethereum address, which that address has to sign.
 *
 * The JSON body has `by`, `nonce` and `signature`. The signature is an EIP-712 signature of the method and path, the
 * rest of the body, and the nonce. Commands verify it themselves, at the leader, so that two calls with the same nonce
 * are never both accepted. This file has both signing and verification, and does not need Node.js. Programs and web
 * pages sign with `signCall`, and wallets sign the result of [`typedCall`](typedCall.ts).
 *
 * Safety assumes: only the owner has an address's key. A refused call writes nothing, so its nonce is not consumed.
 * Until the address makes its next call, anybody who saw the refused call can replay it.
 */

import * as Address from "ox/Address";
import * as Hex from "ox/Hex";
import * as Secp256k1 from "ox/Secp256k1";
import * as Signature from "ox/Signature";
import * as TypedData from "ox/TypedData";
import { type Cluster, type Sent, table, z } from "../framework/service.ts";
import type { WritableRows } from "../framework/tables.ts";
import { keySignatureShape, recoverHashSigner } from "../lib/walletSignature.ts";
import { type NonceRow, readLastNonce } from "./forgottenNonces.ts";
import { type Domain, typedCall } from "./typedCall.ts";

/** 0x and 40 hex digits, converted to lower case. */
export const address = z
  .string()
  .regex(/^0x[0-9a-fA-F]{40}$/, "expected an address: 0x and 40 hex digits")
  .toLowerCase();

/** The fields that every signed call has in addition to its own fields. */
export const signatureFields = {
  by: address,
  /** Milliseconds since the Unix epoch, or any number above the address's last nonce. */
  nonce: z.int().min(0),
  signature: z.string().regex(keySignatureShape, "expected a signature of 64 or 65 bytes, in hex"),
};
export type SignatureFields = {
  readonly by: string;
  readonly nonce: number;
  readonly signature: string;
};

/** The last nonce of each address, shared by all services. Its other rows belong to forgottenNonces.ts. */
export const nonces = table(z.union([z.int(), z.string()]), {
  key: "dstack-cluster/nonces",
});

type Signed = {
  readonly sent: Sent;
  readonly body: SignatureFields;
  readonly cluster: Domain & Pick<Cluster, "recovery">;
  refuse(status: number, code: string, more?: Readonly<Record<string, unknown>>): never;
};
type SignedCallContext = Signed & { readonly nonces: WritableRows<NonceRow> };

/** Refuses the call unless its signature is valid and its nonce is new. @returns the address that signed it */
export function authenticateCall(context: SignedCallContext): string {
  const by = requireSignature(context);
  const { nonces: lastNonces, refuse } = context;
  const { nonce } = context.body;
  const storedNonce = readLastNonce(lastNonces, by);
  if (storedNonce === null) {
    const detail = `${by} is blocked, because the operator has deleted nonces that lay far in the future: sign with another key`;
    return refuse(403, "signer.blocked", { detail });
  }
  // A recovery has lost the nonces since its backup.
  const lastNonce = Math.max(storedNonce, context.cluster.recovery?.timeMs ?? -1);
  const detail = `expected a nonce above ${lastNonce}, the last one that ${by} may have used; got ${nonce}`;
  if (nonce <= lastNonce) refuse(409, "nonce.used", { detail, last: lastNonce });
  lastNonces.set(by, nonce);
  return by;
}

/**
 * Limits the size of a signed body. Hashing a larger body would block the leader, and anyone can trigger the hashing
 * without a valid signature.
 */
const signedBodyLengthMax = 262_144;

/**
 * Verifies only the signature, not the nonce, so the call may be a replay by somebody else.
 * @returns the address that signed the call
 */
export function requireSignature({ sent, body, cluster, refuse }: Signed): string {
  const { by, nonce, signature } = body;
  const typedData = typedCall(cluster, { route: sent.route, body: sent.body, nonce });
  if (typedData.message.body.length > signedBodyLengthMax) {
    const detail = `a signed call: expected at most ${signedBodyLengthMax} characters of JSON, got ${typedData.message.body.length}`;
    refuse(413, "request.tooLarge", { detail });
  }
  const signer = recoverSigner(typedData, signature);
  if (signer !== by) {
    const { chainId, contract } = cluster;
    const detail = `expected ${by}'s signature of "${sent.route}" with the body as it was sent, for ${contract} on chain ${chainId}`;
    refuse(401, "signature.wrong", { detail, signer });
  }
  return by;
}

export type CallToSign<Body extends object> = {
  /** Method and path, such as "POST /api/v1/jobs/j7/claim". */
  readonly route: string;
  readonly body: Body;
  /** Defaults to the current time in milliseconds. Each call of an address needs a different nonce. */
  readonly nonce?: number;
};

/** A private key, 32 bytes as 0x-hex; or a wallet that keeps its own key. */
export type Signer =
  | string
  | {
      readonly address: string;
      /** @param hash 32 bytes @returns r ‖ s ‖ v, 65 bytes, v 0 or 1 */
      sign(hash: Uint8Array): Uint8Array;
    };

/** @returns the body to send */
export function signCall<Body extends object>(
  signer: Signer,
  domain: Domain,
  { route, body, nonce = Date.now() }: CallToSign<Body>,
): Body & SignatureFields {
  const payload = TypedData.getSignPayload(typedCall(domain, { route, body, nonce }));
  const signature =
    typeof signer === "string"
      ? Secp256k1.sign({ payload, privateKey: signer as Hex.Hex })
      : Signature.fromBytes(signer.sign(Hex.toBytes(payload)));
  return { ...body, by: signerAddress(signer), nonce, signature: Signature.toHex(signature) };
}

/** In lower case. */
export function signerAddress(signer: Signer): string {
  if (typeof signer !== "string") return signer.address;
  const publicKey = Secp256k1.getPublicKey({ privateKey: signer as Hex.Hex });
  return Address.fromPublicKey(publicKey).toLowerCase();
}

/** Returns null if the text is not a valid signature. */
export function recoverSigner(typedData: TypedData.encode.Value, text: string): string | null {
  return recoverHashSigner(TypedData.getSignPayload(typedData), text);
}
