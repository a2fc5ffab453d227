/**
 * etcd's users, roles and permissions on ranges of keys, stored next to the clients' keys.
 *
 * Until permissions are enabled, everybody may do everything. A user with the role `root` always may.
 */
import { type Bytes, bytesOf, type Interval } from "../../store/bytes.ts";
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
  key: bytesOf(ownAppPrefix),
  // "0" follows "/".
  range_end: bytesOf(`/${ownApp}0`),
};
export const enabledKey = bytesOf("auth/enabled");
/** Signs tokens: 32 random bytes, created with the first token. */
export const secretKey = bytesOf("auth/secret");
export const userPrefix = bytesOf("auth/user/");
export const rolePrefix = bytesOf("auth/role/");
/** Not a prefix in any store: roles given by the contract are never stored, because the contract may take them back. */
const givenPrefix = bytesOf("auth/given/");
const rootKey = bytesOf(userPrefix + JSON.stringify(rootRole));

export const isEnabled = (lookup: Lookup): boolean => lookup(enabledKey) !== null;

/** Permissions that are set outside of the store. */
export type Outside = {
  /**
   * The hash of the root password in the members' measured configuration. It enables permissions from the first call
   * on, until the store has a user `root` itself. If it is empty, no password fits. If it is null, everybody may do
   * everything until permissions are enabled.
   */
  readonly rootPassword?: string | null;
  /** Roles that the contract gives, as this node reads it now. Names are in the form of `nameOf`. */
  readonly contractRoles?: (name: string) => readonly string[];
};

/** Reads permissions from the store, together with those set outside of it. */
export function withOutside(
  lookup: Lookup,
  { rootPassword = null, contractRoles = () => [] }: Outside,
): Lookup {
  return (key) => {
    if (key.startsWith(givenPrefix)) {
      const roles = contractRoles(parseJson(key.slice(givenPrefix.length)) as string);
      return roles.length === 0 ? null : bytesOf(asciiJson(roles));
    }
    const held = lookup(key);
    if (held !== null || rootPassword === null) return held;
    if (key === enabledKey) return bytesOf("1");
    return key === rootKey ? recordOf({ password: rootPassword, roles: [rootRole] }) : null;
  };
}

/** Reads the store as it was at `revision` of the system's keys. */
export function lookupIn({ system }: Store, revision: number): Lookup {
  return (key) => versionAt(system, key, revision)?.value ?? null;
}

export function userIn(lookup: Lookup, name: string): User | null {
  return recordIn<User>(lookup, userPrefix, name);
}

export function roleIn(lookup: Lookup, name: string): Role | null {
  return recordIn<Role>(lookup, rolePrefix, name);
}

function recordIn<Record>(lookup: Lookup, prefix: Bytes, name: string): Record | null {
  const held = lookup(recordKeyOf(prefix, name));
  return held === null ? null : (parseJson(held) as Record);
}

/**
 * Remembers the results of a pure function for some short texts. Every call with a token needs the same few keys and
 * records, and making them anew costs as much as a third of a put.
 */
function remembering<Result>(compute: (text: string) => Result): (text: string) => Result {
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
const parseJson = remembering((text): unknown => JSON.parse(text));
const encodedName = remembering((name) => asciiJson(nameOf(name)));

/** All roles of a user, from the store and the contract; null if there is no such user. */
export function rolesOf(lookup: Lookup, name: string): readonly string[] | null {
  const user = userIn(lookup, name);
  const given = parseJson(givenTo(lookup, name)) as readonly string[];
  const exists = user !== null || given.length > 0 || name === ownApp;
  return exists ? [...(user?.roles ?? []), ...given] : null;
}

/** The roles that the contract gives, as text that can be compared for changes. */
export function givenTo(lookup: Lookup, name: string): string {
  return lookup(recordKeyOf(givenPrefix, name)) ?? "[]";
}

/** Names may contain any text. As ASCII JSON they can be used in keys. */
export function recordKeyOf(prefix: Bytes, name: string): Bytes {
  return bytesOf(prefix + encodedName(name));
}

/** Normalises a name: upper and lower case are the same in a wallet's address. */
export function nameOf(name: string): string {
  return isWallet(name) ? name.toLowerCase() : name;
}

function isWallet(name: string): boolean {
  return /^0x[0-9a-f]{40}$/i.test(name);
}

/** Wallets sign for themselves, and workloads (`appId/composeHash`) have quotes. Nobody else can vouch for them. */
export function provesItself(name: string): boolean {
  return isWallet(name) || isWorkload(name);
}

export function isWorkload(name: string): boolean {
  return name === ownApp || /^[0-9a-f]{40}\/[0-9a-f]{64}$/i.test(name);
}

export function recordOf(value: User | Role): Bytes {
  return bytesOf(asciiJson(value));
}

function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(
    /[^\0-\x7f]/g,
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

const allowed = (): void => undefined;
export const everything: Rights = {
  requireRead: allowed,
  requireWrite: allowed,
  requireRoot: allowed,
  requireUser: allowed,
};

/** @param caller the user's name from the token or certificate; null if there is none */
export function rightsOf(lookup: Lookup, caller: string | null): Rights {
  if (!isEnabled(lookup)) return everything;
  const roles = caller === null ? null : rolesOf(lookup, caller);
  if (roles === null) {
    const refuse = (): never => {
      throw new EtcdError("userEmpty");
    };
    return { requireRead: refuse, requireWrite: refuse, requireRoot: refuse, requireUser: refuse };
  }
  if (roles.includes(rootRole)) return everything;
  const permissions = roles.flatMap((role) => roleIn(lookup, role)?.permissions ?? []);
  if (caller === ownApp) permissions.push(ownAppPermission);
  const require = (wanted: Exclude<PermissionType, "READWRITE">) => (interval: Interval) => {
    const given = permissions.filter(({ type }) => type === wanted || type === "READWRITE");
    if (!covers(given.map(rangeOf), interval)) throw new EtcdError("permissionDenied");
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

export function rangeOf({ key, range_end }: Omit<Permission, "type">): Interval {
  if (range_end === "") return { from: key, to: bytesOf(`${key}\0`) };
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
