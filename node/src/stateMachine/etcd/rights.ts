/**
 * etcd's users, roles and permissions on ranges of keys, stored next to the clients' keys.
 *
 * Until permissions are enabled, everybody may do everything. A user with the role `root` always may.
 */
import { type Bytes, type Interval, toBytes } from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import type { Store } from "../../store/store.ts";
import { EtcdError } from "./errors.ts";

export type PermissionType = "READ" | "WRITE" | "READWRITE";
export type Permission = {
  readonly type: PermissionType;
  readonly key: Bytes;
  readonly range_end: Bytes;
};
export type User = {
  /** Empty if the user has no password and signs in another way. */
  readonly password: string;
  readonly roles: readonly string[];
  /** The log index at which the user was added. It distinguishes the user from an earlier one of the same name. */
  readonly since?: number;
};
export type Role = { readonly permissions: readonly Permission[] };

/** Reads the value of a system key; null if it is not set. */
export type Lookup = (key: Bytes) => Bytes | null;

export type Rights = {
  /** @throws EtcdError permissionDenied, userEmpty */
  requireRead(interval: Interval): void;
  /** @throws EtcdError permissionDenied, userEmpty */
  requireWrite(interval: Interval): void;
  /** @throws EtcdError permissionDenied, userEmpty */
  requireRoot(): void;
  /** Requires any known user. @throws EtcdError userEmpty */
  requireUser(): void;
};

export const rootRole = "root";
/**
 * The user of programs beside the nodes, in the members' own CVMs. Its name holds no compose hash, so it outlasts
 * releases. It exists in every store, and may read and write the keys that begin with `ownAppPrefix`.
 */
export const ownApp = "members/app";
export const ownAppPrefix = `/${ownApp}/`;
const ownAppPermission: Permission = {
  type: "READWRITE",
  key: toBytes(ownAppPrefix),
  // "0" follows "/".
  range_end: toBytes(`/${ownApp}0`),
};
export const enabledKey = toBytes("auth/enabled");
/** Signs tokens: 32 random bytes, created with the first token. */
export const secretKey = toBytes("auth/secret");
export const userPrefix = toBytes("auth/user/");
export const rolePrefix = toBytes("auth/role/");
/** Not a prefix in any store: roles given by the contract are never stored, because the contract may revoke them. */
const contractRolesPrefix = toBytes("auth/given/");
const rootKey = toBytes(userPrefix + JSON.stringify(rootRole));

export const isEnabled = (lookup: Lookup): boolean => lookup(enabledKey) !== null;

/** Permissions that are set outside of the store. */
export type ExternalAuth = {
  /**
   * The hash of the root password in the members' measured configuration. It enables permissions from the first call
   * on, until the store has a user `root` itself. If it is empty, no password matches. If it is null, everybody may do
   * everything until permissions are enabled.
   */
  readonly rootPassword?: string | null;
  /** Roles that the contract gives, as this node reads it now. Names are in the form that `normalizeName` returns. */
  readonly contractRoles?: (name: string) => readonly string[];
};

/** Reads permissions from the store, together with those set outside of it. */
export function withExternalAuth(
  lookup: Lookup,
  { rootPassword = null, contractRoles = () => [] }: ExternalAuth,
): Lookup {
  return (key) => {
    if (key.startsWith(contractRolesPrefix)) {
      const roles = contractRoles(parseJson(key.slice(contractRolesPrefix.length)) as string);
      return roles.length === 0 ? null : toBytes(asciiJson(roles));
    }
    const stored = lookup(key);
    if (stored !== null || rootPassword === null) return stored;
    if (key === enabledKey) return toBytes("1");
    return key === rootKey ? encodeRecord({ password: rootPassword, roles: [rootRole] }) : null;
  };
}

/** Reads the store as it was at `revision` of the system's keys. */
export function createLookup({ system }: Store, revision: number): Lookup {
  return (key) => versionAt(system, key, revision)?.value ?? null;
}

export function readUser(lookup: Lookup, name: string): User | null {
  return readRecord<User>(lookup, userPrefix, name);
}

export function readRole(lookup: Lookup, name: string): Role | null {
  return readRecord<Role>(lookup, rolePrefix, name);
}

function readRecord<Record>(lookup: Lookup, prefix: Bytes, name: string): Record | null {
  const stored = lookup(authRecordKey(prefix, name));
  return stored === null ? null : (parseJson(stored) as Record);
}

/**
 * Remembers the results of a pure function for some short texts. Every call with a token needs the same few keys and
 * records, and recomputing them costs as much as a third of a put.
 */
function memoize<Result>(compute: (text: string) => Result): (text: string) => Result {
  const results = new Map<string, Result>();
  return (text) => {
    const known = results.get(text);
    if (known !== undefined) return known;
    const result = compute(text);
    if (results.size >= 1_000) results.clear();
    if (text.length <= 2_048) results.set(text, result);
    return result;
  };
}

/** Callers share the results, and must not change them. */
const parseJson = memoize((text): unknown => JSON.parse(text));
const encodedName = memoize((name) => asciiJson(normalizeName(name)));

/** All roles of a user, from the store and the contract; null if there is no such user. */
export function readRoles(lookup: Lookup, name: string): readonly string[] | null {
  const user = readUser(lookup, name);
  const granted = parseJson(readContractRoles(lookup, name)) as readonly string[];
  const exists = user !== null || granted.length > 0 || name === ownApp;
  return exists ? [...(user?.roles ?? []), ...granted] : null;
}

/** The roles that the contract gives, as text that can be compared for changes. */
export function readContractRoles(lookup: Lookup, name: string): string {
  return lookup(authRecordKey(contractRolesPrefix, name)) ?? "[]";
}

/** Names may contain any text. As ASCII JSON they can be used in keys. */
export function authRecordKey(prefix: Bytes, name: string): Bytes {
  return toBytes(prefix + encodedName(name));
}

/** Normalises a name: upper and lower case are the same in a wallet's address. */
export function normalizeName(name: string): string {
  return isWallet(name) ? name.toLowerCase() : name;
}

function isWallet(name: string): boolean {
  return /^0x[0-9a-f]{40}$/i.test(name);
}

/** Wallets sign for themselves, and workloads (`appId/composeHash`) have quotes. Nobody else can vouch for them. */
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
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

const allowed = (): void => undefined;
export const allRights: Rights = {
  requireRead: allowed,
  requireWrite: allowed,
  requireRoot: allowed,
  requireUser: allowed,
};

/** @param caller the user's name from the token or certificate; null if there is none */
export function resolveRights(lookup: Lookup, caller: string | null): Rights {
  if (!isEnabled(lookup)) return allRights;
  const roles = caller === null ? null : readRoles(lookup, caller);
  if (roles === null) {
    const refuse = (): never => {
      throw new EtcdError("userEmpty");
    };
    return { requireRead: refuse, requireWrite: refuse, requireRoot: refuse, requireUser: refuse };
  }
  if (roles.includes(rootRole)) return allRights;
  const permissions = roles.flatMap((role) => readRole(lookup, role)?.permissions ?? []);
  if (caller === ownApp) permissions.push(ownAppPermission);
  const require = (required: Exclude<PermissionType, "READWRITE">) => (interval: Interval) => {
    const granted = permissions.filter(({ type }) => type === required || type === "READWRITE");
    if (!covers(granted.map(permissionRange), interval)) throw new EtcdError("permissionDenied");
  };
  return {
    requireRead: require("READ"),
    requireWrite: require("WRITE"),
    requireUser: allowed,
    requireRoot() {
      throw new EtcdError("permissionDenied");
    },
  };
}

export function permissionRange({ key, range_end }: Omit<Permission, "type">): Interval {
  if (range_end === "") return { from: key, to: toBytes(`${key}\0`) };
  return { from: key, to: range_end === "\0" ? null : range_end };
}

/** Whether the intervals together cover all of the wanted one. */
function covers(intervals: readonly Interval[], { from, to }: Interval): boolean {
  // The wanted interval is empty.
  if (to !== null && to <= from) return intervals.some((each) => from >= each.from);
  let reached = from;
  for (const each of intervals.toSorted((a, b) => (a.from < b.from ? -1 : 1))) {
    if (each.from > reached) return false;
    if (each.to === null) return true;
    if (each.to > reached) reached = each.to;
    if (to !== null && reached >= to) return true;
  }
  return false;
}
