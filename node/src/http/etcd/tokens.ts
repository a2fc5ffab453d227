/**
 * Identifies callers. A password or a wallet's signature gives a token, which every member can check by itself.
 *
 * A token has a name, an end and a mark of the credential it was given for, signed with a secret that the members
 * share. It ends with its time, when the password changes, when the user is deleted, and with the secret, which changes
 * with the password of any root user. A host can slow its clocks, so a token may live longer than it says.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { Consistency, Service } from "../../runtime/service.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import {
  isEnabled,
  isWorkload,
  type Lookup,
  nameOf,
  rolesOf,
  secretKey,
  userIn,
} from "../../stateMachine/etcd/rights.ts";
import { authSecretCommand, headerResponse } from "../../stateMachine/etcd/schema.ts";
import { type Bytes, bytesOf } from "../../store/bytes.ts";
import { userOfCertificate } from "../auth/certificate.ts";
import { credentialMs, isCurrent } from "../auth/lifetime.ts";
import { connectionOf } from "../streamSocket.ts";
import type { Call } from "./context.ts";
import { command } from "./method.ts";
import { type Credentials, isPassword } from "./passwords.ts";

/** @throws by its promise: EtcdError authFailed, authNotEnabled, requestTooLarge; CallError overloaded */
export async function giveToken(call: Call, given: Credentials): Promise<string> {
  const lookup = await newest(call);
  if (!isEnabled(lookup)) throw new EtcdError("authNotEnabled");
  const { name } = given;
  // A workload proves its name by a quote, never by a password that somebody set.
  const user = isWorkload(name) ? null : userIn(lookup, name);
  const isRight = await isPassword(call, given, user?.password ?? null);
  if (user === null || !isRight) throw new EtcdError("authFailed");
  return tokenFor(call, { name, mark: markOf(user.password), endsMs: Number.POSITIVE_INFINITY });
}

/**
 * @param name the user, who has just been identified by other means than a password
 * @param endsMs when that proof ends; no token outlives it
 * @throws by its promise: EtcdError authFailed if it is no user, authNotEnabled
 */
export async function giveTokenTo(
  call: Call,
  name: string,
  endsMs = Number.POSITIVE_INFINITY,
): Promise<string> {
  const lookup = await newest(call);
  if (!isEnabled(lookup)) throw new EtcdError("authNotEnabled");
  if (rolesOf(lookup, name) === null) throw new EtcdError("authFailed");
  return tokenFor(call, { name: nameOf(name), mark: provenMarkOf(lookup, name), endsMs });
}

const proven = "proven";

/** The mark in tokens without a password; no password's mark equals it. It changes if the user is created anew. */
function provenMarkOf(lookup: Lookup, name: string): string {
  return `${proven} ${userIn(lookup, name)?.since ?? 0}`;
}

type Claimed = { readonly name: string; readonly mark: string; readonly endsMs: number };

async function tokenFor(call: Call, { name, mark, endsMs }: Claimed): Promise<string> {
  const secret = await sharedSecret(call);
  const claims = JSON.stringify([
    name,
    Math.min(endsMs, call.service.timeMs() + credentialMs),
    mark,
  ]);
  const payload = Buffer.from(claims).toString("base64url");
  return `${payload}.${sign(secret, payload)}`;
}

function newest({ service }: Call): Promise<Lookup> {
  return service.store.read("linearizable", (_store, _at, lookup) => lookup);
}

/**
 * The first member that needs the secret draws it for all. If two draw at a time, the first one counts.
 *
 * @throws by its promise: EtcdError authNotEnabled
 */
export async function sharedSecret(call: Call): Promise<Bytes> {
  const known = (await newest(call))(secretKey);
  if (known !== null) return known;
  const secret = bytesOf(randomBytes(32).toString("latin1"));
  const messages = { request: authSecretCommand, response: headerResponse };
  await command(call, "etcd/auth-secret", messages, { secret });
  const drawn = (await newest(call))(secretKey);
  if (drawn === null) throw new EtcdError("authNotEnabled");
  return drawn;
}

/** @returns the user's name; null while permissions are not enabled. @throws EtcdError invalidToken */
export function callerOf(lookup: Lookup, token: string | null, nowMs: number): string | null {
  if (!isEnabled(lookup) || token === null) return null;
  const claims = claimsIn(lookup, token);
  if (claims === null || !isCurrent(claims.endsMs, nowMs)) throw new EtcdError("invalidToken");
  return claims.name;
}

/** Whether a stream that began with this token may go on. The token may have expired, but its credential must hold. */
export function isStanding(lookup: Lookup, token = ""): boolean {
  return token === "" || !isEnabled(lookup) || claimsIn(lookup, token) !== null;
}

/** @returns null if the token is not ours, or its credential no longer holds */
function claimsIn(lookup: Lookup, token: string): Claimed | null {
  const secret = lookup(secretKey);
  const claims = secret === null ? null : signedClaims(secret, token);
  if (claims === null) return null;
  const { name, mark } = claims;
  const isHeld = mark.startsWith(proven)
    ? mark === provenMarkOf(lookup, name) && rolesOf(lookup, name) !== null
    : mark === markOf(userIn(lookup, name)?.password ?? "");
  return isHeld ? claims : null;
}

/** Tokens whose signature was right. A client sends the same one with every call. */
const verified = new Map<string, { readonly secret: Bytes; readonly claims: Claimed }>();
const verifiedMax = 1_000;
const verifiedCharactersMax = 1_024;

/** @returns null unless the secret signed the token */
function signedClaims(secret: Bytes, token: string): Claimed | null {
  const known = verified.get(token);
  if (known?.secret === secret) return known.claims;
  const [payload = "", signature = ""] = token.replace(/^Bearer /i, "").split(".");
  const expected = Buffer.from(sign(secret, payload));
  const given = Buffer.from(signature);
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) return null;
  const text = Buffer.from(payload, "base64url").toString();
  const [name, endsMs, mark] = JSON.parse(text) as [string, number, string];
  const claims = { name, endsMs, mark };
  if (verified.size >= verifiedMax) verified.clear();
  if (token.length <= verifiedCharactersMax) verified.set(token, { secret, claims });
  return claims;
}

/**
 * Calls that need no valid token, as in etcd: clients use them to get a token, or with one that has expired. Patroni
 * renews its lock without checking its token, and would step down if refused.
 */
export const forAnybody: ReadonlySet<string> = new Set([
  "etcdserverpb.Auth/Authenticate",
  "etcdserverpb.Cluster/MemberList",
  "etcdserverpb.Lease/LeaseKeepAlive",
  "etcdserverpb.Maintenance/Status",
  "grpc.health.v1.Health/Check",
  "grpc.health.v1.Health/Watch",
]);

/** The credentials of a request. */
export type Shown = {
  /** The token, as in the header. */
  readonly token: unknown;
  /** The connection of the request. */
  readonly socket: unknown;
};

type Headers = {
  readonly authorization?: string | undefined;
  readonly origin?: string | undefined;
};

/** Browsers send their certificate for any page that makes a request. So web pages need a token. */
export function shownBy({ authorization: token, origin }: Headers, socket: unknown): Shown {
  return { token, socket: origin === undefined ? connectionOf(socket) : null };
}

/**
 * Finds the user who sends a request. As in etcd, a token takes precedence over the connection's certificate.
 *
 * @param consistency "uncommitted" reads what this node holds, and asks no other
 * @param mayAskLeader whether a node that does not know the credential first catches up with the leader
 * @returns null for nobody
 * @throws by its promise: EtcdError invalidToken
 */
export async function identify(
  service: Service,
  { token, socket }: Shown,
  consistency: Consistency = "local",
  { mayAskLeader = true }: { readonly mayAskLeader?: boolean } = {},
): Promise<string | null> {
  if (typeof token !== "string" || token === "") {
    return userOfCertificate(service, socket, consistency, { mayAskLeader });
  }
  const read = (consistency: Consistency) =>
    service.store.read(consistency, (_store, _at, lookup) =>
      callerOf(lookup, token, service.timeMs()),
    );
  return read(consistency).catch((error: unknown) => {
    // A node that lags may not know the token's credential yet.
    const mayLag = consistency === "local" && mayAskLeader;
    if (error instanceof EtcdError && mayLag) return read("linearizable");
    throw error;
  });
}

function sign(secret: Bytes, payload: string): string {
  return createHmac("sha256", Buffer.from(secret, "latin1")).update(payload).digest("base64url");
}

/** The start of the salt: it tells one password from the next, and reveals nothing about either. */
function markOf(password: string): string {
  return password.slice(0, 23);
}
