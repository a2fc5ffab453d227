/**
 * The user that a connection's client certificate names, as with etcd's `--client-cert-auth`.
 *
 * The certificate is read once for each connection, because the TLS handshake proves its key. Its expiry and its user's
 * rights are checked at every call.
 *
 * Safety assumes: no authority in `CLIENT_CA` signs a certificate for somebody else's name.
 */
import type { X509Certificate } from "node:crypto";
import { TLSSocket } from "node:tls";
import type { Consistency, NodeApi } from "../../runtime/nodeApi.ts";
import { isSelfAuthenticating, secretKey } from "../../stateMachine/etcd/rights.ts";
import type { Bytes } from "../../store/bytes.ts";
import { isUnexpired } from "./lifetime.ts";
import { verifyWorkloadCertificate } from "./workloads.ts";

/**
 * @param socket any kind of socket; only a TLS socket can have a certificate
 * @returns null unless the client has a certificate that an accepted authority signed
 */
export async function findCertificateUser(
  service: NodeApi,
  socket: unknown,
  consistency: Consistency = "local",
  { mayAskLeader = true }: { readonly mayAskLeader?: boolean } = {},
): Promise<string | null> {
  if (!(socket instanceof TLSSocket)) return null;
  const peer = getPeerCertificate(socket);
  const nowMs = service.timeMs();
  if (peer.kind === "user") return peer.endsMs < nowMs ? null : peer.name;
  if (!isUnexpired(peer.endsMs, nowMs)) return null;
  const readSecret = (consistency: Consistency) =>
    service.store.read(consistency, (_store, _revisions, lookup) => lookup(secretKey));
  // A node that lags may not know the members' secret yet.
  const isLastAttempt = consistency !== "local" || !mayAskLeader;
  const secret =
    (await readSecret(consistency)) ?? (isLastAttempt ? null : await readSecret("linearizable"));
  if (secret === null) return null;
  if (peer.cachedVerification?.secret !== secret) {
    peer.cachedVerification = {
      secret,
      user: verifyWorkloadCertificate(peer.certificate, peer.subject, secret),
    };
  }
  return peer.cachedVerification.user;
}

/** Whether a connection has no usable certificate. `findCertificateUser` then always returns null for it. */
export function isAnonymous(socket: unknown): boolean {
  return !(socket instanceof TLSSocket) || getPeerCertificate(socket) === anonymous;
}

/** In ms since the Unix epoch. Call `findCertificateUser` for the connection first. */
export function getCertificateExpiryMs(socket: unknown): number {
  return (socket instanceof TLSSocket ? peerCertificates.get(socket)?.endsMs : null) ?? 0;
}

type Subject = { readonly OU?: unknown; readonly CN?: unknown };
type PeerCertificate = { readonly endsMs: number } & Identity;
type Identity =
  /** `name` is null for an anonymous client. */
  | { readonly kind: "user"; readonly name: string | null }
  /** The certificate may belong to a workload. This is verified with the members' shared secret. */
  | {
      readonly kind: "workload";
      readonly certificate: X509Certificate;
      readonly subject: Subject;
      cachedVerification: { readonly secret: Bytes; readonly user: string | null } | null;
    };

const peerCertificates = new WeakMap<TLSSocket, PeerCertificate>();
const anonymous: PeerCertificate = { kind: "user", name: null, endsMs: Number.POSITIVE_INFINITY };

function getPeerCertificate(socket: TLSSocket): PeerCertificate {
  const peer = peerCertificates.get(socket) ?? readPeerCertificate(socket);
  peerCertificates.set(socket, peer);
  return peer;
}

function readPeerCertificate(socket: TLSSocket): PeerCertificate {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return anonymous;
  const subject: Subject = socket.getPeerCertificate().subject;
  const endsMs = certificate.validToDate.getTime();
  if (!socket.authorized)
    return { kind: "workload", certificate, subject, cachedVerification: null, endsMs };
  // A certificate with several common names is rejected, because clients and authorities may disagree about which name
  // counts.
  const { CN: name } = subject;
  const isName = typeof name === "string" && name !== "" && !isSelfAuthenticating(name);
  return isName ? { kind: "user", name, endsMs } : anonymous;
}
