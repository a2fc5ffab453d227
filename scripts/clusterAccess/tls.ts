/** Opens TLS connections to nodes. This is the only place that checks a pinned key. */
import { hash, type X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";
import { findProxy, getHost, getPort, getServerName } from "../../node/src/lib/proxy.ts";
import { openTunnel } from "./proxyTunnel.ts";

/** A pin that accepts every key. It is for public data, and for callers that check the key afterwards. */
export const anyKey = "any";

/** The node's key differs from the pinned key. It may be a different node, or the same node after a restart. */
export class PinMismatchError extends Error {
  override readonly name = "PinMismatchError";
}

/** Whether this error or its cause is a `PinMismatchError`. */
export function isPinMismatch(error: unknown): boolean {
  return (
    error instanceof PinMismatchError ||
    (error instanceof Error && error.cause instanceof PinMismatchError)
  );
}

export type TlsOptions = {
  /**
   * One of: `sha256//` and the hash of the node's public key, as `verify` prints it and curl accepts it; several
   * of these separated by `;`, for an address that leads to any member; `anyKey`; or null, which requires a certificate signed by a certificate authority.
   */
  readonly pin: string | null;
  /** The client's certificate, and the certificate authorities to trust instead of Node.js's defaults. */
  readonly secureContext?: SecureContext | undefined;
};

export type ConnectTlsOptions = TlsOptions & {
  readonly signal?: AbortSignal | undefined;
  /** The ALPN protocol; null offers none. */
  readonly protocol?: string | null;
};

/** Without one, Node.js would create a context for each connection. */
let defaultContext: SecureContext | undefined;

/**
 * Resolves only after the node's key has been checked, so nothing can be sent before that, also through a proxy.
 *
 * @throws PinMismatchError; the socket's error if the node is unreachable, or no trusted authority has signed its
 * certificate
 */
export async function connectTls(
  url: URL,
  { pin, signal, protocol = "http/1.1", secureContext }: ConnectTlsOptions,
): Promise<TLSSocket> {
  defaultContext ??= createSecureContext();
  const proxy = findProxy(url);
  const socket = connect({
    ...(proxy !== null && { socket: await openTunnel(proxy, url, signal) }),
    host: getHost(url),
    port: getPort(url),
    servername: getServerName(url),
    ...(protocol !== null && { ALPNProtocols: [protocol] }),
    rejectUnauthorized: pin === null,
    secureContext: secureContext ?? defaultContext,
  });
  await once(socket, "secureConnect", { signal }).catch((error: unknown) => {
    socket.destroy();
    throw error;
  });
  if (pin === null || pin === anyKey) return socket;
  const certificate = readPeerCertificate(socket);
  const actualPin =
    certificate === undefined ? "missing" : `sha256//${hashKey(certificate).toString("base64")}`;
  if (pin.split(";").includes(actualPin)) return socket;
  socket.destroy();
  throw new PinMismatchError(
    `its TLS key is ${actualPin}, expected ${pin}; run \`dstack-cluster verify\` again to get its current key`,
  );
}

/** A cache, because Node.js returns a server's certificate only once per socket. */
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

/** Whether a connection failed because the node has a self-signed certificate, and no pin was given. */
export function isSelfSigned(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "DEPTH_ZERO_SELF_SIGNED_CERT";
}

/** @returns what to add to the message of a command that takes `--pin`; "" if a pin would not help */
export function pinAdvice(error: unknown): string {
  return isSelfSigned(error) ? "; expected --pin, as `dstack-cluster verify` prints it" : "";
}
