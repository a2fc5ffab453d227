/**
 * The user that a connection's client certificate names, as with etcd's `--client-cert-auth`.
 *
 * The certificate is read once for each connection, because the TLS handshake proves its key. Its expiry and its user's
 * rights are checked at every call. A connection is closed once its certificate is no longer accepted. Until then,
 * its client can move it to a renewed certificate, which it presents on another connection.
 *
 * Safety assumes: no authority in `CLIENT_CA` signs a certificate for somebody else's name.
 */
import type { X509Certificate } from "node:crypto";
import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Consistency } from "../../runtime/api/storeAccess.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import {
  isEnabled,
  isOutdatedName,
  isSelfAuthenticating,
  isWorkload,
  type Lookup,
  secretKey,
} from "../../stateMachine/etcd/rights.ts";
import type { Bytes } from "../../store/bytes.ts";
import { computeConnectionId } from "./connectionId.ts";
import { isUnexpired } from "./lifetime.ts";
import { verifyWorkloadCertificate } from "./workloads.ts";

/** Time for the response that tells a client why its request was refused. */
const refusalMs = 1_000;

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
  if (!(socket instanceof TLSSocket)) return findBoundUser(socket);
  const peer = getPeerCertificate(socket);
  if (peer === anonymous) return null;
  const nowMs = service.timeMs();
  if (peer.kind === "user") return settle(socket, peer.endsMs < nowMs ? null : peer.name);
  const isCurrent = isUnexpired(peer.endsMs, nowMs);
  const check = (consistency: Consistency) =>
    service.store.read(
      consistency,
      (_store, _revisions, lookup) => {
        const user = isCurrent ? verifyWorkload(peer, lookup) : null;
        // Entries that are not committed may be dropped, so they decide nothing about the connection.
        return {
          user: consistency === "uncommitted" ? user : settle(socket, user),
          needsLogin: isEnabled(lookup),
        };
      },
      { awaits: "auth" },
    );
  const first = await check(consistency);
  const isFinal = socket.destroyed || !mayAskLeader || consistency === "uncommitted";
  if (first.user !== null || isFinal) return first.user;
  // A node that lags may not know the secret that signed the certificate yet.
  const mayLag = isCurrent && consistency === "local";
  const { user, needsLogin } = mayLag ? await check("linearizable") : first;
  if (user === null && needsLogin && !peer.isRefused) {
    peer.isRefused = true;
    setTimeout(() => socket.destroy(), refusalMs).unref();
  }
  return user;
}

/** The connections whose certificates have been accepted. */
const accepted = new WeakSet<TLSSocket>();

/**
 * Closes a connection whose certificate was accepted before, and is not now. It gets no response, because etcd's clients
 * resume their watches after a lost connection, but not after a refusal.
 */
function settle(socket: TLSSocket, user: string | null): string | null {
  if (user !== null) accepted.add(socket);
  else if (accepted.has(socket)) socket.destroy();
  return user;
}

function verifyWorkload(peer: WorkloadIdentity, lookup: Lookup): string | null {
  const secret = lookup(secretKey);
  if (secret === null) return null;
  if (peer.cachedVerification?.secret !== secret) {
    peer.cachedVerification = {
      secret,
      user: verifyWorkloadCertificate(peer.certificate, peer.subject, secret),
    };
  }
  const { user } = peer.cachedVerification;
  return user === null || isOutdatedName(lookup, user) ? null : user;
}

/**
 * @returns a function that checks a new connection's certificate until it closes, because a watch or a waiting lock sends
 * no further calls. All connections share one timer, since waking up costs more than a check.
 */
export function createCertificateWatch(
  service: NodeApi,
  everyMs: number,
): (socket: TLSSocket) => void {
  const sockets = new Set<TLSSocket>();
  let timer: NodeJS.Timeout | undefined;

  function check(socket: TLSSocket): void {
    if (socket.destroyed) return;
    // A node that cannot read its store yet leaves the connection open.
    findCertificateUser(service, socket, "local", { mayAskLeader: false }).catch(() => null);
  }

  function checkAll(): void {
    for (const socket of sockets) void clientWork.run(() => check(socket));
  }

  return (socket) => {
    if (isAnonymous(socket) || socket.destroyed) return;
    if (sockets.size === 0) timer = setInterval(checkAll, everyMs).unref();
    const id = computeConnectionId(socket);
    sockets.add(socket);
    watchedConnections.set(id, socket);
    socket.once("close", () => {
      sockets.delete(socket);
      watchedConnections.delete(id);
      if (sockets.size === 0) clearInterval(timer);
    });
    check(socket);
  };
}

/** The open connections that have a certificate, by their ids. */
const watchedConnections = new Map<string, TLSSocket>();

/**
 * Gives another connection of the same user the certificate of `renewed`. A revoked certificate cannot be replaced, and
 * whoever has stolen an old certificate lacks the new one.
 *
 * @param user the user of `renewed`, from `findCertificateUser`
 * @returns whether the connection has moved
 */
export async function moveConnection(
  service: NodeApi,
  id: string,
  { renewed, user }: { readonly renewed: TLSSocket; readonly user: string },
): Promise<boolean> {
  const socket = watchedConnections.get(id);
  if (socket === undefined) return false;
  const owner = await findCertificateUser(service, socket, "local", { mayAskLeader: false });
  if (owner !== user) return false;
  peerCertificates.set(socket, { ...getPeerCertificate(renewed) });
  return true;
}

/** Whether a connection has no usable certificate. `findCertificateUser` then always returns null for it. */
export function isAnonymous(socket: unknown): boolean {
  if (socket instanceof TLSSocket) return getPeerCertificate(socket) === anonymous;
  return findBoundUser(socket) === null;
}

/** In ms since the Unix epoch. Call `findCertificateUser` for the connection first. */
export function getCertificateExpiryMs(socket: unknown): number {
  if (findBoundUser(socket) !== null) return Number.POSITIVE_INFINITY;
  return (socket instanceof TLSSocket ? peerCertificates.get(socket)?.endsMs : null) ?? 0;
}

const boundUsers = new WeakMap<Socket, string>();

/** Treats a connection without TLS as if it had a certificate of this user that never expires. */
export function bindUser(socket: Socket, user: string): void {
  boundUsers.set(socket, user);
}

function findBoundUser(socket: unknown): string | null {
  return (socket instanceof Socket ? boundUsers.get(socket) : null) ?? null;
}

type Subject = { readonly OU?: unknown; readonly CN?: unknown };
type PeerCertificate = { readonly endsMs: number } & (UserIdentity | WorkloadIdentity);
/** `name` is null for an anonymous client. */
type UserIdentity = { readonly kind: "user"; readonly name: string | null };
/** The certificate names a workload. This is verified with the members' shared secret. */
type WorkloadIdentity = {
  readonly kind: "workload";
  readonly certificate: X509Certificate;
  readonly subject: Subject;
  cachedVerification: { readonly secret: Bytes; readonly user: string | null } | null;
  /** It was already invalid when the connection began, and the connection is about to be closed. */
  isRefused?: true;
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
  if (!socket.authorized) {
    if (!isWorkload(`${String(subject?.OU)}/${String(subject?.CN)}`)) return anonymous;
    return { kind: "workload", certificate, subject, cachedVerification: null, endsMs };
  }
  // A certificate with several common names is rejected, because clients and authorities may disagree about which name
  // counts.
  const { CN: name } = subject;
  const isName = typeof name === "string" && name !== "" && !isSelfAuthenticating(name);
  return isName ? { kind: "user", name, endsMs } : anonymous;
}
