/** Users, roles and permissions, as etcd manages them. */
import { type Bytes, bytesOf, only, startingWith } from "../../store/bytes.ts";
import type { Handler } from "../handlerTypes.ts";
import type { Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import type { Message } from "./message.ts";
import {
  enabledKey,
  isEnabled,
  type Permission,
  type Role,
  recordKeyOf,
  recordOf,
  roleIn,
  rolePrefix,
  rootRole,
  secretKey,
  type User,
  userIn,
  userPrefix,
} from "./rights.ts";
import * as schema from "./schema.ts";
import { handler } from "./storeHandlers.ts";

const rootUser = "root";

function userOf(transaction: Transaction, name: string): User {
  const user = userIn(transaction.lookup, name);
  if (user === null) throw new EtcdError("userNotFound");
  return user;
}

function roleOf(transaction: Transaction, name: string): Role {
  const role = roleIn(transaction.lookup, name);
  if (role === null) throw new EtcdError("roleNotFound");
  return role;
}

function write(transaction: Transaction, prefix: Bytes, name: string, value: User | Role): void {
  transaction.put("system", recordKeyOf(prefix, name), recordOf(value));
}

/** While permissions are enabled, somebody must remain who can change them. */
function keepRoot(transaction: Transaction, isRoot: boolean): void {
  if (isRoot && isEnabled(transaction.lookup)) throw new EtcdError("invalidManagement");
}

/**
 * A user who was root may know the secret that signs tokens, for example from a disk. So when such a user is deleted,
 * loses the role or gets another password, all tokens become invalid. The members create a new secret for the next
 * ones.
 */
function endTokensOfRoot(transaction: Transaction, { roles }: User): void {
  if (roles.includes(rootRole)) transaction.delete("system", only(secretKey));
}

/** A request that only root may make, or anybody until permissions are enabled. */
function management<Request>(
  request: Message<Request>,
  run: (transaction: Transaction, request: Request) => void,
): Handler {
  return handler(request, schema.headerResponse, (transaction, given) => {
    transaction.rights.requireRoot();
    run(transaction, given);
    return {};
  });
}

export const authHandlers = {
  "etcd/auth-enable": management(schema.emptyRequest, (transaction) => {
    const root = userIn(transaction.lookup, rootUser);
    if (root === null) throw new EtcdError("rootUserNotExist");
    if (!root.roles.includes(rootRole)) throw new EtcdError("rootRoleNotExist");
    if (transaction.get("system", enabledKey) !== null) return;
    transaction.put("system", enabledKey, bytesOf("1"));
  }),
  /** Sent by a member that is about to issue the first token. Clients cannot request it. */
  "etcd/auth-secret": handler(
    schema.authSecretCommand,
    schema.headerResponse,
    (transaction, { secret }) => {
      const isWanted = isEnabled(transaction.lookup) && transaction.lookup(secretKey) === null;
      if (isWanted) transaction.put("system", secretKey, secret);
      return {};
    },
  ),
  "etcd/auth-disable": management(schema.emptyRequest, (transaction) => {
    transaction.delete("system", only(enabledKey));
    // This also ends all tokens.
    transaction.delete("system", only(secretKey));
    if (isEnabled(transaction.lookup)) throw new EtcdError("keptEnabled");
  }),
  "etcd/user-add": management(schema.userAddRequest, (transaction, { name, password, options }) => {
    if (name === "") throw new EtcdError("userEmpty");
    if (userIn(transaction.lookup, name) !== null) throw new EtcdError("userExists");
    const isWithout = options?.no_password === true;
    const since = transaction.place.index;
    write(transaction, userPrefix, name, { password: isWithout ? "" : password, roles: [], since });
  }),
  "etcd/user-delete": management(schema.userNameRequest, (transaction, { name }) => {
    keepRoot(transaction, name === rootUser);
    endTokensOfRoot(transaction, userOf(transaction, name));
    transaction.delete("system", only(recordKeyOf(userPrefix, name)));
  }),
  "etcd/user-password": management(
    schema.userPasswordRequest,
    (transaction, { name, password }) => {
      const user = userOf(transaction, name);
      endTokensOfRoot(transaction, user);
      write(transaction, userPrefix, name, { ...user, password });
    },
  ),
  "etcd/user-grant-role": management(
    schema.userGrantRoleRequest,
    (transaction, { user: name, role }) => {
      const user = userOf(transaction, name);
      // The `root` role exists without being created.
      if (role !== rootRole) roleOf(transaction, role);
      const roles = [...new Set([...user.roles, role])].sort();
      write(transaction, userPrefix, name, { ...user, roles });
    },
  ),
  "etcd/user-revoke-role": management(
    schema.userRevokeRoleRequest,
    (transaction, { name, role }) => {
      keepRoot(transaction, name === rootUser && role === rootRole);
      const user = userOf(transaction, name);
      const roles = user.roles.filter((each) => each !== role);
      if (roles.length === user.roles.length) throw new EtcdError("roleNotGranted");
      if (role === rootRole) endTokensOfRoot(transaction, user);
      write(transaction, userPrefix, name, { ...user, roles });
    },
  ),
  "etcd/role-add": management(schema.roleAddRequest, (transaction, { name }) => {
    if (name === "") throw new EtcdError("roleEmpty");
    if (roleIn(transaction.lookup, name) !== null) throw new EtcdError("roleExists");
    write(transaction, rolePrefix, name, { permissions: [] });
  }),
  "etcd/role-delete": management(schema.roleRequest, (transaction, { role }) => {
    keepRoot(transaction, role === rootRole);
    roleOf(transaction, role);
    transaction.delete("system", only(recordKeyOf(rolePrefix, role)));
    for (const [name, user] of usersIn(transaction)) {
      if (!user.roles.includes(role)) continue;
      const roles = user.roles.filter((each) => each !== role);
      write(transaction, userPrefix, name, { ...user, roles });
    }
  }),
  "etcd/role-grant-permission": management(
    schema.roleGrantPermissionRequest,
    (transaction, { name, perm }) => {
      const { permissions } = roleOf(transaction, name);
      if (perm === null) throw new EtcdError("invalidManagement");
      const { key, range_end, permType: type } = perm;
      const others = permissions.filter((each) => !isOver(each, perm));
      const all = [...others, { type, key, range_end }];
      write(transaction, rolePrefix, name, {
        permissions: all.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)),
      });
    },
  ),
  "etcd/role-revoke-permission": management(
    schema.roleRevokePermissionRequest,
    (transaction, { role, ...range }) => {
      const { permissions } = roleOf(transaction, role);
      const left = permissions.filter((each) => !isOver(each, range));
      if (left.length === permissions.length) throw new EtcdError("permissionNotGranted");
      write(transaction, rolePrefix, role, { permissions: left });
    },
  ),
} as const satisfies Readonly<Record<string, Handler>>;

type Range = Pick<Permission, "key" | "range_end">;

function isOver(one: Range, other: Range): boolean {
  return one.key === other.key && one.range_end === other.range_end;
}

function usersIn({ visit }: Transaction): readonly (readonly [name: string, user: User])[] {
  const users: (readonly [string, User])[] = [];
  visit("system", startingWith(userPrefix), ({ key, value }) => {
    const name = JSON.parse(key.slice(userPrefix.length)) as string;
    return users.push([name, JSON.parse(value ?? "") as User]) > 0;
  });
  return users;
}
