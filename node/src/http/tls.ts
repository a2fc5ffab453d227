/**
 * TLS in front of the HTTP server.
 *
 * Safety assumes: there is no early data, which could be recorded and sent again; Node.js accepts none.
 * Liveness assumes: a client whose handshake stalls is disconnected, so it cannot block the node.
 */
import type { KeyObject } from "node:crypto";
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { createServer, type TLSSocket } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import type { Count } from "../runtime/ports.ts";
import { healthProtocol } from "./healthReports.ts";
import { createHandshakeQueue } from "./load/handshakeQueue.ts";
import type { Http2 } from "./protocols.ts";
import { createTrustAnchors } from "./trustAnchors.ts";
import { findTunnel, parseTunnelProtocol } from "./tunnelProtocol.ts";

export type ServerCertificate = {
  /** PEM; intermediate certificates may follow. */
  readonly certificate: string;
  readonly privateKey: KeyObject;
};

/** One of the operator's certificates, as `/health?verbose` shows it. */
export type CertificateStatus = {
  readonly variable: "TLS_CERT" | "CLIENT_CA";
  readonly subject: string;
  /** In ISO 8601. */
  readonly expires: string;
  /** Negative once it has expired. */
  readonly remainingSeconds: number;
};

export type ServerTls = ServerCertificate & {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  /**
   * PEM, one certificate each: the authorities whose client certificates may identify a user. If there are none, no client
   * certificate identifies a user.
   */
  readonly clientAuthorities?: readonly string[];
  /** Registers a listener for renewed certificates. New connections get the latest one, and open ones go on. */
  readonly onRenewal?: (listener: (renewed: ServerCertificate) => void) => void;
};

export type HandshakeOptions = {
  /** Time for a client to begin its handshake, and again to finish it. */
  readonly handshakeMs: number;
  /** Responds to a client that does not speak TLS, and ends the connection. */
  readonly refusePlain: (socket: Socket) => void;
  readonly onSecureConnection: (socket: TLSSocket) => void;
  readonly reportHealth: (socket: TLSSocket) => void;
  readonly count: Count;
  readonly http2: Http2;
};

/**
 * By default, a client without ML-KEM is asked to start again with P-384, which takes a round trip and three times the computing.
 * This order accepts the same clients. OpenSSL understands it from version 3.5 on.
 */
const keyExchanges = /^3\.[0-4]\./.test(process.versions.openssl)
  ? "auto"
  : "X25519MLKEM768/X25519:P-256/DEFAULT";

/**
 * Puts TLS in front of `server`. Its existing connection listeners get each connection after the handshake.
 *
 * @returns a function that destroys all connections, including those that are still in their handshake
 */
export function serveTls(
  server: Server,
  { minVersion, clientAuthorities = [], onRenewal, ...first }: ServerTls,
  options: HandshakeOptions,
): () => void {
  const sockets = new Set<Socket>();
  const listeners = server.listeners("connection");
  const hasAuthorities = clientAuthorities.length > 0;
  const listAnchors = createTrustAnchors(clientAuthorities);
  let anchors = listAnchors();
  let own: ServerCertificate = first;
  const toContextOptions = () => ({
    cert: own.certificate,
    key: own.privateKey.export({ type: "pkcs8", format: "pem" }),
    minVersion,
    ecdhCurve: keyExchanges,
    ...(hasAuthorities ? { ca: [...anchors] } : {}),
  });
  const tlsServer = createServer({
    ...toContextOptions(),
    // A client without an accepted certificate may still have a token.
    ...(hasAuthorities ? { requestCert: true, rejectUnauthorized: false } : {}),
    ALPNCallback: ({ protocols }) => selectProtocol(protocols),
    handshakeTimeout: options.handshakeMs,
  });
  onRenewal?.((renewed) => {
    own = renewed;
    tlsServer.setSecureContext(toContextOptions());
  });
  tlsServer.on("secureConnection", (socket) => {
    // If an authority's name matches but its signature does not, OpenSSL keeps the error, and Node.js attributes it to
    // the client's next bytes: that would end a request in flight. Reading the certificate clears the error.
    socket.getPeerX509Certificate();
    if (socket.alpnProtocol === healthProtocol) return options.reportHealth(socket);
    options.onSecureConnection(socket);
    const protocol = findTunnel(socket)?.protocol ?? socket.alpnProtocol;
    if (protocol === "h2") options.http2.serveConnection(socket);
    else for (const listener of listeners) listener.call(server, socket);
  });
  tlsServer.on("tlsClientError", ({ code }: NodeJS.ErrnoException, socket) => {
    // A client that only checks whether the port is open hangs up by itself.
    if (code !== "ECONNRESET") options.count(...handshakeFailure);
    socket.destroy();
  });

  function startHandshake(socket: Socket): void {
    const previous = anchors;
    anchors = listAnchors();
    if (!isDeepStrictEqual(anchors, previous)) tlsServer.setSecureContext(toContextOptions());
    tlsServer.emit("connection", socket);
  }

  const queueHandshake = createHandshakeQueue(startHandshake);
  server.removeAllListeners("connection");
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    detectTls(socket, () => queueHandshake(socket), options);
  });
  return () => {
    for (const socket of sockets) socket.destroy();
  };
}

function selectProtocol(offered: readonly string[]): string | undefined {
  const tunnel = offered.find((name) => parseTunnelProtocol(name) !== null);
  // Prefer HTTP/2. A client that supports both protocols may be a proxy, which needs HTTP/2 for gRPC.
  return (
    tunnel ?? [healthProtocol, "h2", "http/1.1"].find((protocol) => offered.includes(protocol))
  );
}

const handshakeFailure = ["http_connections_dropped_total", { reason: "handshake" }] as const;

/** Tells by the first byte whether the client speaks TLS. */
function detectTls(
  socket: Socket,
  startHandshake: () => void,
  { handshakeMs, refusePlain, count }: HandshakeOptions,
): void {
  const timer = setTimeout(() => {
    // If the client was already refused and just has not disconnected, this is not a handshake failure.
    if (!socket.writableEnded) count(...handshakeFailure);
    socket.destroy();
  }, handshakeMs);
  socket.once("close", () => clearTimeout(timer));
  socket.on("error", () => socket.destroy());
  // A client that has closed its side gets no response.
  socket.allowHalfOpen = false;
  socket.once("readable", () => {
    const bytes: Buffer | null = socket.read();
    if (bytes === null) {
      socket.destroy();
    } else if (bytes[0] === handshakeRecord) {
      clearTimeout(timer);
      socket.unshift(bytes);
      startHandshake();
    } else {
      refusePlain(socket);
      socket.resume();
    }
  });
}

/** The first byte of every TLS connection (RFC 8446 §5.1), and of no HTTP request. */
const handshakeRecord = 0x16;
