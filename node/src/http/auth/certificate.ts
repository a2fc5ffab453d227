/**
 * The user that a connection's client certificate names, as with etcd's `--client-cert-auth`.
 *
 * The certificate is read once for each connection, because the TLS handshake proves its key. Its expiry and its user's
 * rights are checked at every call.
 *
 * Safety assumes: the authority in `CLIENT_CA` signs no certificate for somebody else's name.
 */
import type { X509Certificate } from "node:crypto";
import { TLSSocket } from "node:tls";
import type { Consistency, Service } from "../../runtime/service.ts";
import { provesItself, secretKey } from "../../stateMachine/etcd/rights.ts";
import type { Bytes } from "../../store/bytes.ts";
import { isCurrent } from "./lifetime.ts";
import { workloadIn } from "./workloads.ts";

/** @param socket any kind @returns null without a certificate that an accepted authority signed */
export async function userOfCertificate(
  service: Service,
  socket: unknown,
  consistency: Consistency = "local",
  { mayAskLeader = true }: { readonly mayAskLeader?: boolean } = {},
): Promise<string | null> {
  if (!(socket instanceof TLSSocket)) return null;
  const shown = shownOn(socket);
  const nowMs = service.timeMs();
  if (shown.kind === "user") return shown.endsMs < nowMs ? null : shown.name;
  if (!isCurrent(shown.endsMs, nowMs)) return null;
  const secretBy = (consistency: Consistency) =>
    service.store.read(consistency, (_store, _at, lookup) => lookup(secretKey));
  // A node that lags may not know the members' secret yet.
  const isLast = consistency !== "local" || !mayAskLeader;
  const secret = (await secretBy(consistency)) ?? (isLast ? null : await secretBy("linearizable"));
  if (secret === null) return null;
  if (shown.checked?.secret !== secret) {
    shown.checked = { secret, user: workloadIn(shown.certificate, shown.subject, secret) };
  }
  return shown.checked.user;
}

/** Whether a connection has no usable certificate. `userOfCertificate` then always returns null for it. */
export function isAnonymous(socket: unknown): boolean {
  return !(socket instanceof TLSSocket) || shownOn(socket) === nobody;
}

/** In ms since the Unix epoch. Call `userOfCertificate` for the connection first. */
export function endOfCertificate(socket: unknown): number {
  return (socket instanceof TLSSocket ? known.get(socket)?.endsMs : null) ?? 0;
}

type Subject = { readonly OU?: unknown; readonly CN?: unknown };
type Shown = { readonly endsMs: number } & Identity;
type Identity =
  /** `name` is null for nobody. */
  | { readonly kind: "user"; readonly name: string | null }
  /** It may be a workload's. The members' secret decides. */
  | {
      readonly kind: "workload";
      readonly certificate: X509Certificate;
      readonly subject: Subject;
      checked: { readonly secret: Bytes; readonly user: string | null } | null;
    };

const known = new WeakMap<TLSSocket, Shown>();
const nobody: Shown = { kind: "user", name: null, endsMs: Number.POSITIVE_INFINITY };

function shownOn(socket: TLSSocket): Shown {
  const shown = known.get(socket) ?? read(socket);
  known.set(socket, shown);
  return shown;
}

function read(socket: TLSSocket): Shown {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return nobody;
  const subject: Subject = socket.getPeerCertificate().subject;
  const endsMs = certificate.validToDate.getTime();
  if (!socket.authorized) return { kind: "workload", certificate, subject, checked: null, endsMs };
  // With several names, clients and authorities may mean different ones.
  const { CN: name } = subject;
  const isName = typeof name === "string" && name !== "" && !provesItself(name);
  return isName ? { kind: "user", name, endsMs } : nobody;
}
