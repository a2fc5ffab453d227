/** etcd's calls about users, roles and permissions. */

import type { EtcdCommand } from "../../stateMachine/etcd/commandNames.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import {
  isEnabled,
  type Lookup,
  nameOf,
  type Rights,
  roleIn,
  rolePrefix,
  rolesOf,
  userPrefix,
} from "../../stateMachine/etcd/rights.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import { type Bytes, startingWith } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import type { Moment, Store } from "../../store/store.ts";
import { toUtf8 } from "../../store/utf8.ts";
import { type Call, readWithRights } from "./context.ts";
import { command, type Headed, type Method, method } from "./method.ts";
import { type Credentials, hashGiven } from "./passwords.ts";
import { giveToken } from "./tokens.ts";

const response = schema.headerResponse;

function managed<Request>(service: EtcdCommand, request: Message<Request>): Method {
  return method(request, response, (call, given) =>
    command(call, service, { request, response }, given),
  );
}

/** Passwords leave this node only as hashes. Only root may have it hash one. */
function withPassword<Request extends Credentials>(
  service: EtcdCommand,
  request: Message<Request>,
): Method {
  return method(request, response, async (call, given) => {
    await readWithRights(call, "linearizable", (rights) => rights.requireRoot());
    const password = await hashGiven(call, given);
    return command(call, service, { request, response }, { ...given, password });
  });
}

function reading<Request, Response extends Headed>(
  request: Message<Request>,
  schema: Message<Response>,
  read: (parts: Parts, given: Request) => Partial<Response>,
): Method {
  return method(request, schema, (call, given) =>
    readWithRights(call, "linearizable", (rights, store, at, lookup) =>
      read({ call, rights, store, at, lookup }, given),
    ),
  );
}

type Parts = {
  readonly call: Call;
  readonly rights: Rights;
  readonly store: Store;
  readonly at: Moment;
  readonly lookup: Lookup;
};

function namesIn({ store, at }: Parts, prefix: Bytes): readonly string[] {
  const names: string[] = [];
  visitKeys(store.system, startingWith(prefix), at.system, ({ key }) => {
    return names.push(JSON.parse(key.slice(prefix.length)) as string) > 0;
  });
  // As etcd has them. The keys are in the order of the names' JSON.
  return names.sort((a, b) => (toUtf8(a) < toUtf8(b) ? -1 : 1));
}

export const authMethods: Readonly<Record<string, Method>> = {
  "etcdserverpb.Auth/AuthEnable": managed("etcd/auth-enable", schema.emptyRequest),
  "etcdserverpb.Auth/AuthDisable": managed("etcd/auth-disable", schema.emptyRequest),
  "etcdserverpb.Auth/AuthStatus": reading(
    schema.authStatusRequest,
    schema.authStatusResponse,
    ({ lookup, at }) => ({ enabled: isEnabled(lookup), authRevision: at.system }),
  ),
  "etcdserverpb.Auth/Authenticate": method(
    schema.authenticateRequest,
    schema.authenticateResponse,
    async (call, given) => ({ token: await giveToken(call, given) }),
  ),
  "etcdserverpb.Auth/UserAdd": withPassword("etcd/user-add", schema.userAddRequest),
  "etcdserverpb.Auth/UserDelete": managed("etcd/user-delete", schema.userNameRequest),
  "etcdserverpb.Auth/UserChangePassword": withPassword(
    "etcd/user-password",
    schema.userPasswordRequest,
  ),
  "etcdserverpb.Auth/UserGrantRole": managed("etcd/user-grant-role", schema.userGrantRoleRequest),
  "etcdserverpb.Auth/UserRevokeRole": managed(
    "etcd/user-revoke-role",
    schema.userRevokeRoleRequest,
  ),
  "etcdserverpb.Auth/UserGet": reading(
    schema.userNameRequest,
    schema.userGetResponse,
    ({ call, rights, lookup }, { name }) => {
      if (nameOf(name) !== call.caller) rights.requireRoot();
      const roles = rolesOf(lookup, name);
      if (roles === null) throw new EtcdError("userNotFound");
      return { roles };
    },
  ),
  "etcdserverpb.Auth/UserList": reading(schema.emptyRequest, schema.userListResponse, (parts) => {
    parts.rights.requireRoot();
    return { users: namesIn(parts, userPrefix) };
  }),
  "etcdserverpb.Auth/RoleAdd": managed("etcd/role-add", schema.roleAddRequest),
  "etcdserverpb.Auth/RoleDelete": managed("etcd/role-delete", schema.roleRequest),
  "etcdserverpb.Auth/RoleGrantPermission": managed(
    "etcd/role-grant-permission",
    schema.roleGrantPermissionRequest,
  ),
  "etcdserverpb.Auth/RoleRevokePermission": managed(
    "etcd/role-revoke-permission",
    schema.roleRevokePermissionRequest,
  ),
  "etcdserverpb.Auth/RoleGet": reading(
    schema.roleRequest,
    schema.roleGetResponse,
    ({ call, rights, lookup }, { role: name }) => {
      const own = call.caller === null ? null : rolesOf(lookup, call.caller);
      if (own?.includes(name) !== true) rights.requireRoot();
      const role = roleIn(lookup, name);
      if (role === null) throw new EtcdError("roleNotFound");
      const { permissions } = role;
      return { perm: permissions.map(({ type, ...range }) => ({ permType: type, ...range })) };
    },
  ),
  "etcdserverpb.Auth/RoleList": reading(schema.emptyRequest, schema.roleListResponse, (parts) => {
    parts.rights.requireRoot();
    return { roles: namesIn(parts, rolePrefix) };
  }),
};
