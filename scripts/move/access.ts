/** Reads a store's users and roles as the list of calls that would create them. */
import { isSelfAuthenticating } from "../../node/src/stateMachine/etcd/rights.ts";
import type { Cluster } from "./cluster.ts";
import { decodeKey } from "./keys.ts";

export type Grant = {
  /** A human-readable description. */
  readonly text: string;
  /** A call of etcd's API. */
  readonly path: string;
  readonly body: object;
};

export type Access = {
  /** In an order in which the calls can be executed. */
  readonly grants: readonly Grant[];
  readonly roles: readonly string[];
  readonly users: readonly string[];
};

type Permission = {
  readonly permType?: string;
  readonly key?: string;
  readonly range_end?: string;
};
type Store = Pick<Cluster, "etcd" | "owner" | "workloads">;

const root = "root";

/** Leaves out the user `root`: each cluster keeps its own. */
export async function readAccess(store: Store): Promise<Access> {
  const { request } = store.etcd;
  const { roles = [] } = (await request("auth/role/list", {})) as { roles?: string[] };
  const { users: all = [] } = (await request("auth/user/list", {})) as { users?: string[] };
  const users = all.filter((name) => name !== root);
  const grants: Grant[] = [];
  for (const name of roles) {
    // The role `root` may do everything, whether it is listed or not.
    if (name === root) continue;
    grants.push({ text: `role ${name}`, path: "auth/role/add", body: { name } });
    const { perm: permissions = [] } = (await request("auth/role/get", { role: name })) as {
      perm?: Permission[];
    };
    for (const perm of permissions) {
      const text = `role ${name} may ${perm.permType ?? "READ"} ${decodeKey({ key: perm.key ?? "" })}`;
      grants.push({ text, path: "auth/role/grant", body: { name, perm } });
    }
  }
  for (const name of users) {
    const body = { name, options: { no_password: true } };
    grants.push({ text: `user ${name}`, path: "auth/user/add", body });
    for (const role of await readStoredRoles(store, name)) {
      const text = `user ${name} has role ${role}`;
      grants.push({ text, path: "auth/user/grant", body: { user: name, role } });
    }
  }
  return { grants, roles: roles.filter((name) => name !== root), users };
}

/** The grants of `wanted` that `present` lacks. */
export function missingGrants(wanted: Access, present: Access): readonly Grant[] {
  const grantKey = ({ path, body }: Grant) => JSON.stringify([path, body]);
  const presentGrantKeys = new Set(present.grants.map(grantKey));
  return wanted.grants.filter((grant) => !presentGrantKeys.has(grantKey(grant)));
}

/** Users that sign in with a password or a certificate; the store does not tell which. */
export function passwordUsers({ users }: Access): readonly string[] {
  return users.filter((name) => !isSelfAuthenticating(name));
}

/**
 * The API adds the roles that the contract gives to its owner and to workloads. These roles must not be copied: if they
 * were stored in the new cluster, they would outlast a change of owner or `workload --remove`.
 */
async function readStoredRoles({ etcd, owner, workloads }: Store, name: string): Promise<string[]> {
  const { roles = [] } = (await etcd.request("auth/user/get", { name })) as { roles?: string[] };
  const user = name.toLowerCase();
  const chainRoles = workloads.filter((each) => each.user === user).map(({ role }) => role);
  for (const role of user === owner ? [root] : chainRoles) {
    if (roles.includes(role)) roles.splice(roles.lastIndexOf(role), 1);
  }
  return [...new Set(roles)];
}
