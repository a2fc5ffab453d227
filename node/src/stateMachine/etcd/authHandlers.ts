/** Users, roles and permissions, as etcd manages them. */

import { type Bytes, prefixInterval, singleKey, toBytes } from "../../store/bytes.ts";
import type { Handler } from "../handlerTypes.ts";
import { requireMemory } from "../quota.ts";
import { readSequence, type Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import type { Message } from "./message.ts";
import {
  authRecordKey,
  enabledKey,
  encodeRecord,
  isEnabled,
  type Permission,
  type Role,
  readRole,
  readUser,
  rolePrefix,
  rootRole,
  secretKey,
  type User,
  userPrefix,
} from "./rights.ts";
import * as schema from "./schema.ts";
import { handler } from "./storeHandlers.ts";

const rootUser = "root";
/** Users and roles may exceed the memory quota by this much, so that an operator can still secure a full store. */
const excessBytesMax = 4 * 1_048_576;

function requireUser(transaction: Transaction, name: string): User {
  const user = readUser(transaction.lookup, name);
  if (user === null) throw new EtcdError("userNotFound");
  return user;
}

function requireRole(transaction: Transaction, name: string): Role {
  const role = readRole(transaction.lookup, name);
  if (role === null) throw new EtcdError("roleNotFound");
  return role;
}

function writeRecord(
  transaction: Transaction,
  prefix: Bytes,
  name: string,
  value: User | Role,
): void {
  const [key, record] = [authRecordKey(prefix, name), encodeRecord(value)];
  const isGrowing = record.length > (transaction.lookup(key)?.length ?? 0);
  if (isGrowing) requireMemory(transaction, excessBytesMax);
  transaction.put("system", key, record);
}

/** While permissions are enabled, a root user must remain, so that somebody can change them. */
function protectRoot(transaction: Transaction, isRoot: boolean): void {
  if (isRoot && isEnabled(transaction.lookup)) throw new EtcdError("invalidManagement");
}

/**
 * A user who was root may know the secret that signs tokens, for example from a disk. So when a root user is deleted,
 * loses the role or changes password, all tokens become invalid. The members create a new secret for later tokens.
 */
function invalidateTokensIfRoot(transaction: Transaction, { roles }: User): void {
  if (roles.includes(rootRole)) transaction.delete("system", singleKey(secretKey));
}

/** A handler for a request that requires root. Until permissions are enabled, anybody may make the request. */
function adminHandler<Request>(
  request: Message<Request>,
  run: (transaction: Transaction, request: Request) => void,
): Handler {
  return handler(request, schema.headerResponse, (transaction, decoded) => {
    transaction.rights.requireRoot();
    run(transaction, decoded);
    return {};
  });
}

export const authHandlers = {
  "etcd/auth-enable": adminHandler(schema.emptyRequest, (transaction) => {
    const root = readUser(transaction.lookup, rootUser);
    if (root === null) throw new EtcdError("rootUserNotExist");
    if (!root.roles.includes(rootRole)) throw new EtcdError("rootRoleNotExist");
    if (transaction.get("system", enabledKey) !== null) return;
    transaction.put("system", enabledKey, toBytes("1"));
  }),
  /** Sent by a member that is about to issue the first token or certificate. Clients cannot request it. */
  "etcd/auth-secret": handler(
    schema.authSecretCommand,
    schema.headerResponse,
    (transaction, { secret }) => {
      if (transaction.lookup(secretKey) === null) transaction.put("system", secretKey, secret);
      return {};
    },
  ),
  "etcd/auth-disable": adminHandler(schema.emptyRequest, (transaction) => {
    transaction.delete("system", singleKey(enabledKey));
    // This also invalidates all tokens.
    transaction.delete("system", singleKey(secretKey));
    if (isEnabled(transaction.lookup)) throw new EtcdError("keptEnabled");
  }),
  "etcd/user-add": adminHandler(
    schema.userAddRequest,
    (transaction, { name, password, options }) => {
      if (name === "") throw new EtcdError("userEmpty");
      if (readUser(transaction.lookup, name) !== null) throw new EtcdError("userExists");
      const hasNoPassword = options?.no_password === true;
      const since = readSequence(transaction);
      writeRecord(transaction, userPrefix, name, {
        password: hasNoPassword ? "" : password,
        roles: [],
        since,
      });
    },
  ),
  "etcd/user-delete": adminHandler(schema.userNameRequest, (transaction, { name }) => {
    protectRoot(transaction, name === rootUser);
    invalidateTokensIfRoot(transaction, requireUser(transaction, name));
    transaction.delete("system", singleKey(authRecordKey(userPrefix, name)));
  }),
  "etcd/user-password": adminHandler(
    schema.userPasswordRequest,
    (transaction, { name, password }) => {
      const user = requireUser(transaction, name);
      invalidateTokensIfRoot(transaction, user);
      writeRecord(transaction, userPrefix, name, { ...user, password });
    },
  ),
  "etcd/user-grant-role": adminHandler(
    schema.userGrantRoleRequest,
    (transaction, { user: name, role }) => {
      const user = requireUser(transaction, name);
      // The `root` role exists without being created.
      if (role !== rootRole) requireRole(transaction, role);
      const roles = [...new Set([...user.roles, role])].sort();
      writeRecord(transaction, userPrefix, name, { ...user, roles });
    },
  ),
  "etcd/user-revoke-role": adminHandler(
    schema.userRevokeRoleRequest,
    (transaction, { name, role }) => {
      protectRoot(transaction, name === rootUser && role === rootRole);
      const user = requireUser(transaction, name);
      const roles = user.roles.filter((each) => each !== role);
      if (roles.length === user.roles.length) throw new EtcdError("roleNotGranted");
      if (role === rootRole) invalidateTokensIfRoot(transaction, user);
      writeRecord(transaction, userPrefix, name, { ...user, roles });
    },
  ),
  "etcd/role-add": adminHandler(schema.roleAddRequest, (transaction, { name }) => {
    if (name === "") throw new EtcdError("roleEmpty");
    if (readRole(transaction.lookup, name) !== null) throw new EtcdError("roleExists");
    writeRecord(transaction, rolePrefix, name, { permissions: [] });
  }),
  "etcd/role-delete": adminHandler(schema.roleRequest, (transaction, { role }) => {
    protectRoot(transaction, role === rootRole);
    requireRole(transaction, role);
    transaction.delete("system", singleKey(authRecordKey(rolePrefix, role)));
    for (const [name, user] of listUsers(transaction)) {
      if (!user.roles.includes(role)) continue;
      const roles = user.roles.filter((each) => each !== role);
      writeRecord(transaction, userPrefix, name, { ...user, roles });
    }
  }),
  "etcd/role-grant-permission": adminHandler(
    schema.roleGrantPermissionRequest,
    (transaction, { name, perm }) => {
      const { permissions } = requireRole(transaction, name);
      if (perm === null) throw new EtcdError("invalidManagement");
      const { key, range_end, permType: type } = perm;
      const otherPermissions = permissions.filter((each) => !isSameRange(each, perm));
      const updatedPermissions = [...otherPermissions, { type, key, range_end }];
      writeRecord(transaction, rolePrefix, name, {
        permissions: updatedPermissions.sort(
          (a, b) => Number(a.key > b.key) - Number(a.key < b.key),
        ),
      });
    },
  ),
  "etcd/role-revoke-permission": adminHandler(
    schema.roleRevokePermissionRequest,
    (transaction, { role, ...range }) => {
      const { permissions } = requireRole(transaction, role);
      const remaining = permissions.filter((each) => !isSameRange(each, range));
      if (remaining.length === permissions.length) throw new EtcdError("permissionNotGranted");
      writeRecord(transaction, rolePrefix, role, { permissions: remaining });
    },
  ),
} as const satisfies Readonly<Record<string, Handler>>;

type Range = Pick<Permission, "key" | "range_end">;

function isSameRange(first: Range, second: Range): boolean {
  return first.key === second.key && first.range_end === second.range_end;
}

function listUsers({ visit }: Transaction): readonly (readonly [name: string, user: User])[] {
  const users: (readonly [string, User])[] = [];
  visit("system", prefixInterval(userPrefix), ({ key, value }) => {
    const name = JSON.parse(key.slice(userPrefix.length)) as string;
    return users.push([name, JSON.parse(value ?? "") as User]) > 0;
  });
  return users;
}
