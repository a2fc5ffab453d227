/**
 * Encrypts a client's request for a gateway, and the response for the client: both sides of Oblivious HTTP (RFC 9458).
 *
 * It does not need Node.js.
 */
import type { AEAD, KDF, RecipientContext, SenderContext } from "hpke";
import { type Bytes, concatBytes, keyBytes, loadAlgorithms, setupSender } from "./hpke.ts";

export const mediaTypes = {
  keys: "application/ohttp-keys",
  request: "message/ohttp-req",
  response: "message/ohttp-res",
} as const;

/** The largest encrypted request that relays accept. */
export const sealedBytesMax = 1_048_576;

/** The public key to which requests are encrypted. */
export type KeyConfig = {
  /** One byte, by which the gateway tells its keys apart. */
  readonly id: number;
  readonly publicKey: Bytes;
};

/** The ids in HPKE's registry: DHKEM(X25519, HKDF-SHA256); HKDF-SHA256 with AES-128-GCM. */
const kem = Uint8Array.of(0, 0x20);
const algorithmIds = Uint8Array.of(0, 1, 0, 1);
const headerBytes = 1 + kem.length + algorithmIds.length;
/** The header and the ephemeral key, with which every request starts. */
export const prefixBytes = headerBytes + keyBytes;
/** The largest request before encryption, which adds a header, a key, and the tag of AES-GCM. */
export const plaintextBytesMax = sealedBytesMax - prefixBytes - 16;

const utf8 = new TextEncoder();
const requestLabel = "message/bhttp request";
const responseLabel = "message/bhttp response";
/** The larger of the key length and the nonce length of AES-128-GCM. */
export const secretBytes = 16;
const noAssociatedData = new Uint8Array();

/** @see RFC 9458 §3.1 */
export function writeKeyConfig({ id, publicKey }: KeyConfig): Bytes {
  const lengthOfAlgorithms = Uint8Array.of(0, algorithmIds.length);
  return concatBytes(Uint8Array.of(id), kem, publicKey, lengthOfAlgorithms, algorithmIds);
}

/** @throws Error if it is malformed, or offers no supported algorithms */
export function readKeyConfig(bytes: Uint8Array): KeyConfig {
  const [id = 0] = bytes;
  const keyEnd = 1 + kem.length + keyBytes;
  const offered = bytes.subarray(keyEnd + 2);
  const length = (bytes[keyEnd] ?? 0) * 256 + (bytes[keyEnd + 1] ?? 0);
  const isSupported =
    areBytesEqual(bytes.subarray(1, 1 + kem.length), kem) &&
    length === offered.length &&
    length % algorithmIds.length === 0 &&
    Array.from({ length: length / algorithmIds.length }, (_, index) =>
      offered.subarray(index * algorithmIds.length, (index + 1) * algorithmIds.length),
    ).some((entry) => areBytesEqual(entry, algorithmIds));
  if (isSupported) return { id, publicKey: concatBytes(bytes.subarray(1 + kem.length, keyEnd)) };
  throw new Error("a key configuration: expected X25519, HKDF-SHA256 and AES-128-GCM");
}

/** The format of `application/ohttp-keys`. @see RFC 9458 §3.2 */
export function writeKeyList(configs: readonly KeyConfig[]): Bytes {
  const encodedConfigs = configs.map(writeKeyConfig);
  return concatBytes(
    ...encodedConfigs.flatMap((entry) => [Uint8Array.of(entry.length >> 8, entry.length), entry]),
  );
}

export type SealedRequest = {
  readonly sealed: Bytes;
  /** Rejects with an Error if the gateway did not encrypt it as the response to this very request */
  openResponse(sealed: Uint8Array): Promise<Bytes>;
};

/** @see RFC 9458 §4.3 */
export async function sealRequest(key: KeyConfig, request: Uint8Array): Promise<SealedRequest> {
  const { prefix, exchange } = await startRequest(key, requestLabel);
  return {
    sealed: concatBytes(prefix, await exchange.context.Seal(request)),
    openResponse: (sealed) => openResponse(exchange, sealed),
  };
}

/** @param label names the protocol, so that a message of one protocol is invalid in another */
export async function startRequest(key: KeyConfig, label: string) {
  const header = concatBytes(Uint8Array.of(key.id), kem, algorithmIds);
  const { ephemeral, context } = await setupSender(key.publicKey, buildInfo(label, header));
  const exchange = { ephemeral, context, algorithms: await loadAlgorithms() };
  return { prefix: concatBytes(header, ephemeral), exchange };
}

export type OpenedRequest = {
  readonly request: Bytes;
  /** Call it only once. @see RFC 9458 §4.4 */
  sealResponse(response: Uint8Array): Promise<Bytes>;
};

/**
 * Returns the ephemeral key, which identifies the request, and the id of the key to which the request was encrypted.
 *
 * @returns null if the bytes are not an encrypted request, or use unsupported algorithms
 */
export function parseSealedHeader(
  sealed: Uint8Array,
): { readonly keyId: number; readonly ephemeral: Bytes } | null {
  const [keyId = 0] = sealed;
  const ephemeral = concatBytes(sealed.subarray(headerBytes, prefixBytes));
  const isSupported = areBytesEqual(
    sealed.subarray(1, headerBytes),
    concatBytes(kem, algorithmIds),
  );
  return isSupported && ephemeral.length === keyBytes ? { keyId, ephemeral } : null;
}

/** Rejects with an Error if it was not encrypted to that key */
export async function openRequest(
  recipient: Recipient,
  sealed: Uint8Array,
): Promise<OpenedRequest> {
  const exchange = await acceptRequest(recipient, sealed, requestLabel);
  return {
    request: new Uint8Array(await exchange.context.Open(sealed.subarray(prefixBytes))),
    async sealResponse(response) {
      const responseNonce = crypto.getRandomValues(new Uint8Array(secretBytes));
      const { key, nonce } = await deriveResponseKey(exchange, responseNonce, responseLabel);
      const { aead } = exchange.algorithms;
      return concatBytes(responseNonce, await aead.Seal(key, nonce, noAssociatedData, response));
    },
  };
}

/** The recipient's side of `startRequest`. */
export async function acceptRequest(recipient: Recipient, sealed: Uint8Array, label: string) {
  const { ephemeral } = parseSealedHeader(sealed) ?? {};
  if (ephemeral === undefined) {
    throw new Error("expected a request that is encrypted by X25519, HKDF-SHA256 and AES-128-GCM");
  }
  return await recipient(ephemeral, buildInfo(label, sealed.subarray(0, headerBytes)));
}

/** What the client and the gateway share for one request and its response. */
export type Exchange = {
  readonly ephemeral: Uint8Array;
  readonly context: Pick<SenderContext, "Export">;
  readonly algorithms: { readonly kdf: KDF; readonly aead: AEAD };
};

/** Holds a private key. `createRecipient` makes one. */
export type Recipient = (
  ephemeral: Uint8Array,
  info: Uint8Array,
) => Promise<Exchange & { readonly context: RecipientContext }>;

export async function openResponse(exchange: Exchange, sealed: Uint8Array): Promise<Bytes> {
  const responseNonce = sealed.subarray(0, secretBytes);
  const { key, nonce } = await deriveResponseKey(exchange, responseNonce, responseLabel);
  const { aead } = exchange.algorithms;
  return new Uint8Array(
    await aead.Open(key, nonce, noAssociatedData, sealed.subarray(secretBytes)),
  );
}

/** @see RFC 9458 §4.4 */
export async function deriveResponseKey(
  { ephemeral, context, algorithms }: Exchange,
  responseNonce: Uint8Array,
  label: string,
) {
  const { kdf, aead } = algorithms;
  const secret = await context.Export(utf8.encode(label), secretBytes);
  const extracted = await kdf.Extract(concatBytes(ephemeral, responseNonce), secret);
  return {
    key: await kdf.Expand(extracted, utf8.encode("key"), aead.Nk),
    nonce: await kdf.Expand(extracted, utf8.encode("nonce"), aead.Nn),
  };
}

const buildInfo = (label: string, header: Uint8Array): Bytes =>
  concatBytes(utf8.encode(label), Uint8Array.of(0), header);

const areBytesEqual = (left: Uint8Array, right: Uint8Array): boolean =>
  left.length === right.length && left.every((byte, index) => byte === right[index]);
