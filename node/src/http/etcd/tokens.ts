/**
 * Identifies callers. A caller exchanges a password or a wallet's signature for a token, which every member can verify
 * by itself.
 *
 * A token contains a user name, an expiry time, and a fingerprint of the credential that it was issued for. It
 * is signed with a secret that the members share. It becomes invalid when it expires, when the password changes, when
 * the user is deleted, or when the secret changes, which happens whenever the password of any root user changes. A host
 * can slow down its clocks, so a token may outlive its expiry time.
 *
 * A token that was issued for a password does not expire while it is in use (stateMachine/etcd/tokenUses.ts).
 */
import { createHmac, hash, randomBytes, timingSafeEqual } from "node:crypto";
import type { Consistency } from "../../runtime/api/storeAccess.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import {
  haveRolesExpired,
  isEnabled,
  isOutdatedName,
  isWorkload,
  type Lookup,
  normalizeName,
  readRoles,
  readUser,
  secretKey,
} from "../../stateMachine/etcd/rights.ts";
import { authSecretCommand, headerResponse } from "../../stateMachine/etcd/schema.ts";
import { isExtended } from "../../stateMachine/etcd/tokenUses.ts";
import { type Bytes, toBytes } from "../../store/bytes.ts";
import { findCertificateUser } from "../credentials/certificate.ts";
import { credentialLifetimeMs, isUnexpired } from "../credentials/lifetime.ts";
import { getConnection } from "../streamSocket.ts";
import type { Call, RequestCredentials } from "./context.ts";
import { extendToken } from "./extendToken.ts";
import { executeCommand } from "./method.ts";
import { type Credentials, verifyPassword } from "./passwords.ts";

/** Rejects with EtcdError authFailed, authNotEnabled, requestTooLarge; CallError overloaded */
export async function issuePasswordToken(call: Call, supplied: Credentials): Promise<string> {
  const lookup = await readLatest(call);
  if (!isEnabled(lookup)) throw new EtcdError("authNotEnabled");
  const { name } = supplied;
  // A workload proves its name by a quote, never by a password that somebody set.
  const user = isWorkload(name) ? null : readUser(lookup, name);
  const isCorrect = await verifyPassword(call, supplied, user?.password ?? null);
  if (user === null || !isCorrect) throw new EtcdError("authFailed");
  return signToken(call, {
    name,
    fingerprint: getPasswordFingerprint(user.password),
    endsMs: Number.POSITIVE_INFINITY,
  });
}

/**
 * Rejects with EtcdError authNotEnabled, or with authFailed if `name` is not a user.
 *
 * @param name the user, who has just been identified by other means than a password
 * @param endsMs when that identification expires; the token expires no later
 */
export async function issuePasswordlessToken(
  call: Call,
  name: string,
  endsMs = Number.POSITIVE_INFINITY,
): Promise<string> {
  const lookup = await readLatest(call);
  if (!isEnabled(lookup)) throw new EtcdError("authNotEnabled");
  if (readRoles(lookup, name) === null)
    throw new EtcdError(haveRolesExpired(lookup, name) ? "rolesExpired" : "authFailed");
  return signToken(call, {
    name: normalizeName(name),
    fingerprint: getPasswordlessFingerprint(lookup, name),
    endsMs,
  });
}

const passwordlessPrefix = "proven";

/**
 * The fingerprint in tokens that were issued without a password. It never equals the fingerprint of a password, and it
 * changes if the user is created again.
 */
function getPasswordlessFingerprint(lookup: Lookup, name: string): string {
  return `${passwordlessPrefix} ${readUser(lookup, name)?.since ?? 0}`;
}

type TokenClaims = { readonly name: string; readonly fingerprint: string; readonly endsMs: number };
/** `id` is that of a `TokenUse`. It is null unless the token was issued for a password. */
type VerifiedClaims = TokenClaims & { readonly id: string | null };

async function signToken(call: Call, { name, fingerprint, endsMs }: TokenClaims): Promise<string> {
  const secret = await ensureSharedSecret(call);
  const claims = JSON.stringify([
    name,
    Math.min(endsMs, call.service.timeMs() + credentialLifetimeMs),
    fingerprint,
  ]);
  const payload = Buffer.from(claims).toString("base64url");
  return `${payload}.${sign(secret, payload)}`;
}

function readLatest({ service }: Call): Promise<Lookup> {
  return service.store.read("linearizable", (_store, _revisions, lookup) => lookup);
}

/**
 * The first member that needs the secret generates it for all members. If two do so at the same time, the first write
 * wins.
 *
 * Rejects with EtcdError authNotEnabled.
 */
export async function ensureSharedSecret(call: Call): Promise<Bytes> {
  const existing = (await readLatest(call))(secretKey);
  if (existing !== null) return existing;
  const secret = toBytes(randomBytes(32).toString("latin1"));
  const messages = { request: authSecretCommand, response: headerResponse };
  await executeCommand(call, "etcd/auth-secret", messages, { secret });
  const stored = (await readLatest(call))(secretKey);
  if (stored === null) throw new EtcdError("authNotEnabled");
  return stored;
}

/** @returns the user's name; null while permissions are not enabled. @throws EtcdError invalidToken */
export function verifyToken(lookup: Lookup, token: string | null, nowMs: number): string | null {
  if (!isEnabled(lookup) || token === null) return null;
  return requireCurrentClaims(lookup, token, nowMs).name;
}

function requireCurrentClaims(lookup: Lookup, token: string, nowMs: number): VerifiedClaims {
  const claims = readValidClaims(lookup, token);
  if (claims === null) throw new EtcdError("invalidToken");
  const { id, endsMs } = claims;
  if (isUnexpired(endsMs, nowMs) || (id !== null && isExtended(lookup, id, nowMs))) return claims;
  throw new EtcdError("invalidToken");
}

/** Like `verifyToken`, and counts as a use of the token. */
function acceptToken(service: NodeApi, lookup: Lookup, token: string): string | null {
  if (!isEnabled(lookup)) return null;
  const { name, id, endsMs } = requireCurrentClaims(lookup, token, service.timeMs());
  if (id !== null) extendToken(service, lookup, { id, endsMs });
  return name;
}

/** Counts a request that needs no valid token as a use of its token. An invalid token is ignored. */
export function countTokenUse({ service, token }: Pick<Call, "service" | "token">): void {
  if (token === undefined) return;
  service.store
    .read("local", (_store, _revisions, lookup) => acceptToken(service, lookup, token), {
      awaits: "auth",
    })
    .catch(() => undefined);
}

/**
 * Whether a stream that began with this token may continue. The token may have expired, but its credential must still
 * be valid.
 */
export function isCredentialValid(lookup: Lookup, token = ""): boolean {
  return token === "" || !isEnabled(lookup) || readValidClaims(lookup, token) !== null;
}

/** Whether a token was issued for a password. Call this only for a token that has been verified. */
export function isPasswordToken(token: string): boolean {
  return !parseClaims(splitToken(token).payload).fingerprint.startsWith(passwordlessPrefix);
}

function splitToken(token: string): { readonly payload: string; readonly signature: string } {
  const [payload = "", signature = ""] = token.replace(/^Bearer /i, "").split(".");
  return { payload, signature };
}

function parseClaims(payload: string): TokenClaims {
  const text = Buffer.from(payload, "base64url").toString();
  const [name, endsMs, fingerprint] = JSON.parse(text) as [string, number, string];
  return { name, endsMs, fingerprint };
}

/** @returns null if this cluster did not sign the token, or its credential is no longer valid */
function readValidClaims(lookup: Lookup, token: string): VerifiedClaims | null {
  const secret = lookup(secretKey);
  const claims = secret === null ? null : readSignedClaims(secret, token);
  if (claims === null) return null;
  const { name, fingerprint } = claims;
  if (isOutdatedName(lookup, name)) return null;
  const isValid = fingerprint.startsWith(passwordlessPrefix)
    ? fingerprint === getPasswordlessFingerprint(lookup, name) &&
      (readRoles(lookup, name) !== null || haveRolesExpired(lookup, name))
    : fingerprint === getPasswordFingerprint(readUser(lookup, name)?.password ?? "");
  return isValid ? claims : null;
}

/** Cache of tokens with a valid signature. A client sends the same token with every call. */
const verifiedTokens = new Map<
  string,
  { readonly secret: Bytes; readonly claims: VerifiedClaims }
>();
const verifiedMax = 1_000;
const verifiedCharactersMax = 1_024;

/** @returns null unless the secret signed the token */
function readSignedClaims(secret: Bytes, token: string): VerifiedClaims | null {
  const cached = verifiedTokens.get(token);
  if (cached?.secret === secret) return cached.claims;
  const { payload, signature } = splitToken(token);
  const expected = Buffer.from(sign(secret, payload));
  const supplied = Buffer.from(signature);
  if (supplied.length !== expected.length || !timingSafeEqual(supplied, expected)) return null;
  const parsed = parseClaims(payload);
  const id = `${hashBriefly(parsed.fingerprint, 8)}/${hashBriefly(payload, 22)}`;
  const claims = { ...parsed, id: isPasswordToken(token) ? id : null };
  if (verifiedTokens.size >= verifiedMax) verifiedTokens.clear();
  if (token.length <= verifiedCharactersMax) verifiedTokens.set(token, { secret, claims });
  return claims;
}

/**
 * Calls that need no valid token, as in etcd. Clients make them to get a token, or with an expired token. Patroni
 * renews its lock without checking its token, and would step down if refused.
 */
export const publicMethods: ReadonlySet<string> = new Set([
  "etcdserverpb.Auth/Authenticate",
  "etcdserverpb.Cluster/MemberList",
  "etcdserverpb.Lease/LeaseKeepAlive",
  "etcdserverpb.Maintenance/Status",
  "grpc.health.v1.Health/Check",
  "grpc.health.v1.Health/Watch",
]);

export type { RequestCredentials };

type Headers = {
  readonly authorization?: string | undefined;
  readonly origin?: string | undefined;
};

/**
 * Browsers send their client certificate on behalf of any page that makes a request. So the certificate is ignored for
 * web pages, which need a token.
 */
export function getRequestCredentials(
  { authorization, origin }: Headers,
  socket: unknown,
): RequestCredentials {
  const token = readToken(authorization);
  return { token, socket: origin === undefined ? getConnection(socket) : null };
}

/**
 * What a program in a namespace gets when it signs in. It proves nothing, and counts as no token, so the connection's
 * certificate names the caller.
 */
export const sidecarToken = "signed-in-by-sidecar";

export function readToken(header: string | undefined): string | undefined {
  return header === sidecarToken || header === `Bearer ${sidecarToken}` ? undefined : header;
}

/**
 * Finds the user who sends a request. As in etcd, a token takes precedence over the connection's certificate.
 *
 * @param consistency "uncommitted" reads this node's state, and contacts no other node
 * @param mayAskLeader whether a node that does not know the credential first catches up with the leader
 * @returns null for an anonymous caller Rejects with EtcdError invalidToken
 */
export async function identify(
  service: NodeApi,
  { token, socket }: RequestCredentials,
  consistency: Consistency = "local",
  { mayAskLeader = true }: { readonly mayAskLeader?: boolean } = {},
): Promise<string | null> {
  if (typeof token !== "string" || token === "") {
    return findCertificateUser(service, socket, consistency, { mayAskLeader });
  }
  const read = (consistency: Consistency) =>
    service.store.read(
      consistency,
      (_store, _revisions, lookup) => acceptToken(service, lookup, token),
      { awaits: "auth" },
    );
  return read(consistency).catch((error: unknown) => {
    // A node that lags may not know the token's credential yet.
    const mayLag = consistency === "local" && mayAskLeader;
    if (error instanceof EtcdError && mayLag) return read("linearizable");
    throw error;
  });
}

function hashBriefly(text: string, characters: number): string {
  return hash("sha256", text, "base64url").slice(0, characters);
}

function sign(secret: Bytes, payload: string): string {
  return createHmac("sha256", Buffer.from(secret, "latin1")).update(payload).digest("base64url");
}

/**
 * The fingerprint of a stored password, which is the start of its salt. It distinguishes one password from the next,
 * and reveals nothing about either.
 */
function getPasswordFingerprint(password: string): string {
  return password.slice(0, 23);
}
