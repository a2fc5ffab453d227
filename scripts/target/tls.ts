/** Opens TLS connections to nodes. This is the only place that checks a pinned key. */
import { hash, type X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect, type SecureContext, type TLSSocket } from "node:tls";

/** A pin that accepts every key. It is for public data, and for callers that check the key afterwards. */
export const anyKey = "any";

/** The node has another key than the pinned one. It may be another node, or the same after a restart. */
export class OtherKeyError extends Error {
  override readonly name = "OtherKeyError";
}

export type TlsOptions = {
  /**
   * `sha256//` and the hash of the node's public key, as `verify` prints it and curl takes it; `anyKey`; or null if a
   * certificate authority has to vouch for the node.
   */
  readonly pin: string | null;
  /** The client's certificate, and the authorities to trust in place of those of Node.js. */
  readonly secureContext?: SecureContext | undefined;
};

export type ConnectTlsOptions = TlsOptions & {
  readonly signal?: AbortSignal | undefined;
  /** The ALPN protocol. */
  readonly protocol?: string;
};

/**
 * Resolves once the node has proved its key, so nothing can be sent before that.
 *
 * @throws OtherKeyError; the socket's error if the node is unreachable, or no authority vouches for it
 */
export async function connectTls(
  url: URL,
  { pin, signal, protocol = "http/1.1", secureContext }: ConnectTlsOptions,
): Promise<TLSSocket> {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const isName = /[a-z]/i.test(host) && !host.includes(":");
  const socket = connect({
    host,
    port: Number(url.port || 443),
    ...(isName && { servername: host }),
    ALPNProtocols: [protocol],
    rejectUnauthorized: pin === null,
    secureContext,
  });
  await once(socket, "secureConnect", { signal }).catch((error: unknown) => {
    socket.destroy();
    throw error;
  });
  if (pin === null || pin === anyKey) return socket;
  const certificate = readPeerCertificate(socket);
  const found =
    certificate === undefined ? "missing" : `sha256//${hashKey(certificate).toString("base64")}`;
  if (found === pin) return socket;
  socket.destroy();
  throw new OtherKeyError(`its TLS key is ${found}, expected ${pin}: verify it again`);
}

/** Node.js hands a server's certificate out only once for each socket. */
const peerCertificates = new WeakMap<TLSSocket, X509Certificate>();

export function readPeerCertificate(socket: TLSSocket): X509Certificate | undefined {
  const certificate = peerCertificates.get(socket) ?? socket.getPeerX509Certificate();
  if (certificate !== undefined) peerCertificates.set(socket, certificate);
  return certificate;
}

/** SHA-256 of the certificate's public key (DER, SubjectPublicKeyInfo). */
export function hashKey({ publicKey }: X509Certificate): Buffer {
  return hash("sha256", publicKey.export({ type: "spki", format: "der" }), "buffer");
}

/** Whether a connection failed because the node has its own certificate, and no pin was given. */
export function isSelfSigned(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "DEPTH_ZERO_SELF_SIGNED_CERT";
}

/** @returns what to add to the message of a command that takes `--pin`; "" if a pin would not help */
export function pinAdvice(error: unknown): string {
  return isSelfSigned(error) ? "; expected --pin, as `dstack-cluster verify` prints it" : "";
}
