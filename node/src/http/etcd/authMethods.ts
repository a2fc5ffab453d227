/** etcd's calls about users, roles and permissions. */

import type { EtcdCommand } from "../../stateMachine/etcd/commandNames.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import {
  isEnabled,
  type Lookup,
  normalizeName,
  type Rights,
  readRole,
  readRoles,
  rolePrefix,
  userPrefix,
} from "../../stateMachine/etcd/rights.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import { type Bytes, prefixInterval } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import type { Moment, Store } from "../../store/store.ts";
import { toUtf8 } from "../../store/utf8.ts";
import { type Call, readWithRights } from "./context.ts";
import { executeCommand, type Method, method, type WithHeader } from "./method.ts";
import { type Credentials, hashCredentials } from "./passwords.ts";
import { issuePasswordToken } from "./tokens.ts";

const response = schema.headerResponse;

function commandMethod<Request>(service: EtcdCommand, request: Message<Request>): Method {
  return method(request, response, (call, message) =>
    executeCommand(call, service, { request, response }, message),
  );
}

/** Passwords leave this node only as hashes. Only root may make the node hash a password. */
function passwordMethod<Request extends Credentials>(
  service: EtcdCommand,
  request: Message<Request>,
): Method {
  return method(request, response, async (call, message) => {
    await readWithRights(call, "linearizable", (rights) => rights.requireRoot());
    // If the hash were ignored, the user would get the empty password.
    if ("hashedPassword" in message && message.hashedPassword !== "")
      throw new EtcdError("hashedPassword");
    const password = await hashCredentials(call, message);
    return executeCommand(call, service, { request, response }, { ...message, password });
  });
}

function readMethod<Request, Response extends WithHeader>(
  request: Message<Request>,
  schema: Message<Response>,
  read: (context: ReadContext, message: Request) => Partial<Response>,
): Method {
  return method(request, schema, (call, message) =>
    readWithRights(call, "linearizable", (rights, store, revisions, lookup) =>
      read({ call, rights, store, revisions, lookup }, message),
    ),
  );
}

type ReadContext = {
  readonly call: Call;
  readonly rights: Rights;
  readonly store: Store;
  readonly revisions: Moment;
  readonly lookup: Lookup;
};

function listNames({ store, revisions }: ReadContext, prefix: Bytes): readonly string[] {
  const names: string[] = [];
  visitKeys(store.system, prefixInterval(prefix), revisions.system, ({ key }) => {
    return names.push(JSON.parse(key.slice(prefix.length)) as string) > 0;
  });
  // Sort by the names' UTF-8 bytes, as etcd does. The store's keys are ordered by the JSON-encoded names instead.
  return names.sort((a, b) => (toUtf8(a) < toUtf8(b) ? -1 : 1));
}

export const authMethods: Readonly<Record<string, Method>> = {
  "etcdserverpb.Auth/AuthEnable": commandMethod("etcd/auth-enable", schema.emptyRequest),
  "etcdserverpb.Auth/AuthDisable": commandMethod("etcd/auth-disable", schema.emptyRequest),
  "etcdserverpb.Auth/AuthStatus": readMethod(
    schema.authStatusRequest,
    schema.authStatusResponse,
    ({ lookup, revisions }) => ({ enabled: isEnabled(lookup), authRevision: revisions.system }),
  ),
  "etcdserverpb.Auth/Authenticate": method(
    schema.authenticateRequest,
    schema.authenticateResponse,
    async (call, message) => ({ token: await issuePasswordToken(call, message) }),
  ),
  "etcdserverpb.Auth/UserAdd": passwordMethod("etcd/user-add", schema.userAddRequest),
  "etcdserverpb.Auth/UserDelete": commandMethod("etcd/user-delete", schema.userNameRequest),
  "etcdserverpb.Auth/UserChangePassword": passwordMethod(
    "etcd/user-password",
    schema.userPasswordRequest,
  ),
  "etcdserverpb.Auth/UserGrantRole": commandMethod(
    "etcd/user-grant-role",
    schema.userGrantRoleRequest,
  ),
  "etcdserverpb.Auth/UserRevokeRole": commandMethod(
    "etcd/user-revoke-role",
    schema.userRevokeRoleRequest,
  ),
  "etcdserverpb.Auth/UserGet": readMethod(
    schema.userNameRequest,
    schema.userGetResponse,
    ({ call, rights, lookup }, { name }) => {
      if (normalizeName(name) !== call.caller) rights.requireRoot();
      const roles = readRoles(lookup, name);
      if (roles === null) throw new EtcdError("userNotFound");
      return { roles };
    },
  ),
  "etcdserverpb.Auth/UserList": readMethod(
    schema.emptyRequest,
    schema.userListResponse,
    (context) => {
      context.rights.requireRoot();
      return { users: listNames(context, userPrefix) };
    },
  ),
  "etcdserverpb.Auth/RoleAdd": commandMethod("etcd/role-add", schema.roleAddRequest),
  "etcdserverpb.Auth/RoleDelete": commandMethod("etcd/role-delete", schema.roleRequest),
  "etcdserverpb.Auth/RoleGrantPermission": commandMethod(
    "etcd/role-grant-permission",
    schema.roleGrantPermissionRequest,
  ),
  "etcdserverpb.Auth/RoleRevokePermission": commandMethod(
    "etcd/role-revoke-permission",
    schema.roleRevokePermissionRequest,
  ),
  "etcdserverpb.Auth/RoleGet": readMethod(
    schema.roleRequest,
    schema.roleGetResponse,
    ({ call, rights, lookup }, { role: name }) => {
      const callerRoles = call.caller === null ? null : readRoles(lookup, call.caller);
      if (callerRoles?.includes(name) !== true) rights.requireRoot();
      const role = readRole(lookup, name);
      if (role === null) throw new EtcdError("roleNotFound");
      const { permissions } = role;
      return { perm: permissions.map(({ type, ...range }) => ({ permType: type, ...range })) };
    },
  ),
  "etcdserverpb.Auth/RoleList": readMethod(
    schema.emptyRequest,
    schema.roleListResponse,
    (context) => {
      context.rights.requireRoot();
      return { roles: listNames(context, rolePrefix) };
    },
  ),
};
