/**
 * etcd's users, roles and permissions on ranges of keys, stored next to the clients' keys.
 *
 * Until permissions are enabled, everybody may do everything. A user with the role `root` may always do everything. Private
 * keys are the exception to both: no role and no permission covers them.
 *
 * A permission on a service's keys allows calls of that service. It reaches the keys themselves only if the service has
 * declared them unguarded, because a grant with `--prefix` would otherwise bypass the service's own rules.
 */

import {
  type Bytes,
  hasPrefix,
  type Interval,
  intersect,
  prefixInterval,
  singleKey,
  toBytes,
} from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import { isPrivateKey, privatePrefix, privateStateKey } from "../../store/privateKeys.ts";
import type { Store } from "../../store/store.ts";
import { isRestoring } from "../backup/progress.ts";
import {
  awaitedRecoveryKey,
  encodeAwaitedRecovery,
  type KnownRecovery,
} from "../backup/recovery.ts";
import { type Claim, listClaims, protectionKey } from "../owners/protectionRecord.ts";
import { appIdLength, isAnyVersionUser, toAnyVersionUser } from "./anyVersion.ts";
import { EtcdError, type EtcdErrorName } from "./errors.ts";
import { ownApp, ownAppPrefix, privateRole } from "./reservedNames.ts";
import { findInternalIntervals } from "./visibleKeys.ts";

export type PermissionType = "READ" | "WRITE" | "READWRITE";
export type Permission = {
  readonly type: PermissionType;
  readonly key: Bytes;
  readonly range_end: Bytes;
};
export type User = {
  /** Empty if the user has no password and authenticates in another way. */
  readonly password: string;
  readonly roles: readonly string[];
  /** The log index at which the user was added. It distinguishes the user from an earlier user of the same name. */
  readonly since?: number;
};
export type Role = { readonly permissions: readonly Permission[] };

/** Reads the value of a system key; null if it is not set. */
export type Lookup = (key: Bytes) => Bytes | null;

/**
 * An interval that begins among the private keys must lie within the caller's own. Any other interval is checked as if
 * there were no private keys, so read and delete only its `visibleIntervals`.
 */
export type Rights = {
  /** Whether the caller may do everything, except with private keys. */
  readonly isUnrestricted: boolean;
  /** The prefix of the caller's private keys; null if it has none. */
  readonly privatePrefix: Bytes | null;
  /** @throws EtcdError permissionDenied, userEmpty */
  requireRead(interval: Interval): void;
  /** @throws EtcdError permissionDenied, userEmpty */
  requireWrite(interval: Interval): void;
  /** Requires the permission to call a service, which is granted on this key. @throws EtcdError permissionDenied, userEmpty */
  requireCall(key: Bytes, isWrite: boolean): void;
  /** @throws EtcdError permissionDenied, userEmpty */
  requireRoot(): void;
  /** Requires any known user. @throws EtcdError userEmpty */
  requireUser(): void;
};

export const rootRole = "root";
const ownAppPermission: Permission = {
  type: "READWRITE",
  key: toBytes(ownAppPrefix),
  // "0" follows "/".
  range_end: toBytes(`/${ownApp}0`),
};
export const enabledKey = toBytes("auth/enabled");
/** The key of the secret that signs tokens: 32 random bytes, created with the first token. */
export const secretKey = toBytes("auth/secret");
export const userPrefix = toBytes("auth/user/");
export const rolePrefix = toBytes("auth/role/");
/** A virtual prefix. Roles granted by the contract are never stored, because the contract may revoke them. */
const contractRolesPrefix = toBytes("auth/given/");
/** A virtual key, with the intervals that this member's services declare unguarded. */
const unguardedKey = toBytes("auth/unguarded");
export const rootKey = toBytes(userPrefix + JSON.stringify(rootRole));

export const isEnabled = (lookup: Lookup): boolean => lookup(enabledKey) !== null;

/**
 * The roles that the contract grants, in this node's current view; "expired" if that view is too old to tell. Names are
 * in the form that `normalizeName` returns.
 */
export type ContractRoles = (name: string, stored: Lookup) => readonly string[] | "expired";
const expiredRoles = toBytes("expired");

/** Permissions that are set outside of the store. */
export type ExternalAuth = {
  /**
   * The hash of the root password in the members' measured configuration. It enables permissions from the first call
   * on, and applies until the store has its own `root` user. If it is empty, no password matches. If it is null,
   * everybody may do everything until permissions are enabled.
   */
  readonly rootPassword?: string | null;
  readonly contractRoles?: ContractRoles;
  /** The contract's newest recovery, which suspends all permissions until the store has completed it. */
  readonly recovery?: () => KnownRecovery | null;
  /** The services' keys that permissions can reach. */
  readonly unguarded?: readonly Interval[];
};

/** Reads permissions from the store, together with those set outside of it. */
export function withExternalAuth(
  lookup: Lookup,
  { rootPassword = null, contractRoles = () => [], recovery, unguarded = [] }: ExternalAuth,
): Lookup {
  return (key) => {
    if (key === awaitedRecoveryKey) return encodeAwaitedRecovery(recovery?.() ?? null, lookup);
    if (key === unguardedKey) return toBytes(JSON.stringify(unguarded));
    if (key.startsWith(contractRolesPrefix)) {
      const roles = contractRoles(parseContractRolesKey(key), lookup);
      if (roles === "expired") return expiredRoles;
      return roles.length === 0 ? null : toBytes(asciiJson(roles));
    }
    const stored = lookup(key);
    if (stored !== null || rootPassword === null) return stored;
    if (key === enabledKey) return toBytes("1");
    return key === rootKey ? encodeRecord({ password: rootPassword, roles: [rootRole] }) : null;
  };
}

/** Reads the system keyspace as it was at `revision`. */
export function createLookup({ system }: Store, revision: number): Lookup {
  return (key) => versionAt(system, key, revision)?.value ?? null;
}

export function readUser(lookup: Lookup, name: string): User | null {
  return readRecord<User>(lookup, toUserKey(name));
}

export function readRole(lookup: Lookup, name: string): Role | null {
  return readRecord<Role>(lookup, toRoleKey(name));
}

function readRecord<Record>(lookup: Lookup, key: Bytes): Record | null {
  const stored = lookup(key);
  return stored === null ? null : (parseJson(stored) as Record);
}

/**
 * Remembers the results of a pure function for some short texts. Every call with a token needs the same few keys and
 * records, and recomputing them costs as much as a third of a put.
 */
function memoize<Result>(compute: (text: string) => Result): (text: string) => Result {
  const results = new Map<string, Result>();
  return (text) => {
    const cached = results.get(text);
    if (cached !== undefined) return cached;
    const result = compute(text);
    if (results.size >= 2_000) results.clear();
    if (text.length <= 2_048) results.set(text, result);
    return result;
  };
}

/** Callers share the results, and must not change them. */
const parseJson = memoize((text): unknown => JSON.parse(text));
const toUserKey = memoize((name) => authRecordKey(userPrefix, name));
const toRoleKey = memoize((name) => authRecordKey(rolePrefix, name));
const toContractRolesKey = memoize((name) => authRecordKey(contractRolesPrefix, name));
const parseContractRolesKey = memoize((key): string =>
  JSON.parse(key.slice(contractRolesPrefix.length)),
);
const parseRoleIntervals = memoize((role) => toIntervals((JSON.parse(role) as Role).permissions));

/** All roles of a user, from the store and the contract; null if there is no such user. */
export function readRoles(lookup: Lookup, name: string): readonly string[] | null {
  const user = readUser(lookup, name);
  const granted = parseJson(readContractRoles(lookup, name)) as readonly string[];
  if (user === null) return granted.length > 0 || name === ownApp ? granted : null;
  return granted.length === 0 ? user.roles : [...user.roles, ...granted];
}

/** The roles that the contract grants, as text that can be compared to detect changes. */
export function readContractRoles(lookup: Lookup, name: string): string {
  const roles = lookup(toContractRolesKey(name));
  return roles === null || roles === expiredRoles ? "[]" : roles;
}

/** Such a user has no role from the contract, but is not refused for good: another member may serve it. */
export function haveRolesExpired(lookup: Lookup, name: string | null): boolean {
  return name !== null && lookup(toContractRolesKey(name)) === expiredRoles;
}

/** Call this before a user is refused. @throws EtcdError rolesExpired */
export function requireCurrentRoles(lookup: Lookup, name: string | null): void {
  if (haveRolesExpired(lookup, name)) throw new EtcdError("rolesExpired");
}

function deny(lookup: Lookup, caller: string | null, error: EtcdErrorName): never {
  requireCurrentRoles(lookup, caller);
  throw new EtcdError(error);
}

/** Names may contain any text. As ASCII JSON they can be used in keys. */
export function authRecordKey(prefix: Bytes, name: string): Bytes {
  return toBytes(prefix + asciiJson(normalizeName(name)));
}

/** Normalises a name. Wallet addresses are case-insensitive. */
export function normalizeName(name: string): string {
  return isWallet(name) ? name.toLowerCase() : name;
}

export function isWallet(name: string): boolean {
  return /^0x[0-9a-f]{40}$/i.test(name);
}

/**
 * Wallets authenticate with signatures, and workloads (`appId/composeHash`) with quotes. Nobody else can vouch for
 * them.
 */
export function isSelfAuthenticating(name: string): boolean {
  return isWallet(name) || isWorkload(name);
}

export function isWorkload(name: string): boolean {
  return name === ownApp || /^[0-9a-f]{40}\/[0-9a-f]{64}$/i.test(name);
}

export function encodeRecord(value: User | Role): Bytes {
  return toBytes(asciiJson(value));
}

function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(
    /[^\0-\x7f]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

const allow = (): void => undefined;
export const allRights: Rights = {
  isUnrestricted: true,
  privatePrefix: null,
  requireRead: allow,
  requireWrite: allow,
  requireCall: allow,
  requireRoot: allow,
  requireUser: allow,
};

/** @param caller the user's name from the token or certificate; null if there is none */
export function resolveRights(lookup: Lookup, caller: string | null): Rights {
  const rights = withPrivateKeys(resolveGrantedRights(lookup, caller), lookup, caller);
  if (!isRestoring(lookup)) return rights;
  // A client must not take half of the keys for all of them.
  const isRecovery = lookup(awaitedRecoveryKey) !== null;
  const refuse = (): never => {
    throw new EtcdError(isRecovery ? "recovering" : "restoring");
  };
  return {
    ...rights,
    isUnrestricted: false,
    requireRead: refuse,
    requireWrite: refuse,
    requireCall: refuse,
    ...(isRecovery && { requireUser: refuse }),
  };
}

function withPrivateKeys(granted: Rights, lookup: Lookup, caller: string | null): Rights {
  const ownPrefix = caller === null ? null : findPrivatePrefix(lookup, caller);
  const require = (requireGranted: Rights["requireRead"]) => (interval: Interval) => {
    if (!isPrivateKey(interval.from)) return requireGranted(interval);
    if (lookup(privateStateKey) === null) {
      if (ownPrefix !== null) throw new EtcdError("privateUnavailable");
      // An earlier release may have stored ordinary keys here.
      return requireGranted(interval);
    }
    const isOwn =
      ownPrefix !== null &&
      hasPrefix(interval.from, ownPrefix) &&
      covers(toPrefixIntervals(ownPrefix), interval);
    if (!isOwn) deny(lookup, caller, "permissionDenied");
  };
  return {
    isUnrestricted: granted.isUnrestricted,
    privatePrefix: ownPrefix,
    requireRead: require(granted.requireRead),
    requireWrite: require(granted.requireWrite),
    requireCall: granted.requireCall,
    requireRoot: granted.requireRoot,
    requireUser: granted.requireUser,
  };
}

const toPrefixIntervals = memoize((prefix) => [prefixInterval(toBytes(prefix))]);

function findPrivatePrefix(lookup: Lookup, caller: string): Bytes | null {
  const prefix = findAppPrefix(caller);
  if (prefix === null) return null;
  const roles = parseJson(readContractRoles(lookup, caller)) as readonly string[];
  return roles.includes(privateRole) ? prefix : null;
}

/**
 * Where an app's private keys are, whether or not it may use them. All compose hashes of one app share its prefix, so that it
 * keeps its keys when it is upgraded.
 *
 * @returns null if the user is not an app
 */
export const findAppPrefix = memoize((user): Bytes | null => {
  const [, appId] = /^([0-9a-f]{40})\/[0-9a-f]{64}$/.exec(user) ?? [];
  return appId === undefined ? null : toBytes(`${privatePrefix}apps/${appId}/`);
});

function resolveGrantedRights(lookup: Lookup, caller: string | null): Rights {
  if (!isEnabled(lookup)) return allRights;
  const roles = caller === null ? null : readRoles(lookup, caller);
  if (roles === null) {
    const refuse = (): never => deny(lookup, caller, "userEmpty");
    return {
      isUnrestricted: false,
      privatePrefix: null,
      requireRead: refuse,
      requireWrite: refuse,
      requireCall: refuse,
      requireRoot: refuse,
      requireUser: refuse,
    };
  }
  if (roles.includes(rootRole)) return allRights;
  const parts = caller === ownApp ? [toIntervals([ownAppPermission])] : [];
  for (const role of roles) {
    const stored = lookup(toRoleKey(role));
    if (stored !== null) parts.push(parseRoleIntervals(stored));
  }
  const granted = joinIntervals(parts);
  const claims = readClaims(lookup);
  const require = (intervals: readonly Interval[]) => (interval: Interval) => {
    if (!covers(intervals, interval) || coversGuardedKeys(lookup, claims, interval))
      deny(lookup, caller, "permissionDenied");
  };
  return {
    isUnrestricted: false,
    privatePrefix: null,
    requireRead: require(granted.readable),
    requireWrite: require(granted.writable),
    requireCall(key, isWrite) {
      if (!covers(isWrite ? granted.writable : granted.readable, singleKey(key)))
        deny(lookup, caller, "permissionDenied");
    },
    requireUser: allow,
    requireRoot: () => deny(lookup, caller, "permissionDenied"),
  };
}

/** The record is too long for `memoize`, and seldom changes. */
let lastClaims: { stored: Bytes | null; claims: readonly Claim[] } = { stored: null, claims: [] };

function readClaims(lookup: Lookup): readonly Claim[] {
  const stored = lookup(protectionKey);
  if (stored !== lastClaims.stored) lastClaims = { stored, claims: listClaims(stored) };
  return lastClaims.claims;
}

/** Every key under the services' prefix counts as guarded, so a member that lacks a service does not show its rows. */
function coversGuardedKeys(lookup: Lookup, claims: readonly Claim[], interval: Interval): boolean {
  if (claims.some(({ keys }) => intersect(keys, interval) !== null)) return true;
  const named = findInternalIntervals(interval);
  if (named.length === 0) return false;
  const unguarded = parseJson(lookup(unguardedKey) ?? "[]") as readonly Interval[];
  return named.some((keys) => !covers(unguarded.toSorted(compareStarts), keys));
}

/** Each list is sorted by where its intervals begin. */
type GrantedIntervals = {
  readonly readable: readonly Interval[];
  readonly writable: readonly Interval[];
};

const noIntervals: GrantedIntervals = { readable: [], writable: [] };

function toIntervals(permissions: readonly Permission[]): GrantedIntervals {
  const select = (required: PermissionType) =>
    permissions
      .filter(({ type }) => type === required || type === "READWRITE")
      .map(permissionRange)
      .sort(compareStarts);
  return { readable: select("READ"), writable: select("WRITE") };
}

function joinIntervals(parts: readonly GrantedIntervals[]): GrantedIntervals {
  if (parts.length <= 1) return parts[0] ?? noIntervals;
  return {
    readable: parts.flatMap(({ readable }) => readable).sort(compareStarts),
    writable: parts.flatMap(({ writable }) => writable).sort(compareStarts),
  };
}

function compareStarts(a: Interval, b: Interval): number {
  return a.from < b.from ? -1 : 1;
}

export function permissionRange({ key, range_end }: Omit<Permission, "type">): Interval {
  if (range_end === "") return { from: key, to: toBytes(`${key}\0`) };
  return { from: key, to: range_end === "\0" ? null : range_end };
}

/** Whether the sorted intervals together cover the whole requested interval. */
function covers(intervals: readonly Interval[], { from, to }: Interval): boolean {
  // The requested interval is empty.
  if (to !== null && to <= from) return intervals.some((interval) => from >= interval.from);
  let coveredUpTo = from;
  for (const interval of intervals) {
    if (interval.from > coveredUpTo) return false;
    if (interval.to === null) return true;
    if (interval.to > coveredUpTo) coveredUpTo = interval.to;
    if (to !== null && coveredUpTo >= to) return true;
  }
  return false;
}

/**
 * Whether the grants have changed so that no workload would get a certificate for this name any more. Its certificates
 * and tokens are refused, which makes a sidecar sign in again at once, under the name that is right now.
 */
export function isOutdatedName(lookup: Lookup, user: string): boolean {
  const isGranted = (name: string) => readContractRoles(lookup, name) !== "[]";
  if (!isWorkload(user) || isGranted(user) || haveRolesExpired(lookup, user)) return false;
  return isAnyVersionUser(user) || isGranted(toAnyVersionUser(user.slice(0, appIdLength)));
}
