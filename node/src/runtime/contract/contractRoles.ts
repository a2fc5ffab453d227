/** Roles that the membership contract gives to users of the store, as this node reads it. */

import { permitHolder, privateRole } from "../../stateMachine/etcd/reservedNames.ts";
import { type ContractRoles, rootRole } from "../../stateMachine/etcd/rights.ts";
import { isGrantHonoured, toGrantKey } from "../../stateMachine/private/grants.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { ChainView } from "../ports.ts";
import { measureGraceLeftMs } from "./chainGrace.ts";
import { aloneMsMax } from "./chainProgress.ts";
import type { ContractStatus } from "./contractStatus.ts";

type Workloads = ChainView["workloads"];
/** A user's roles in the contract, and the key of the record that its role `private` needs. */
type Grant = { readonly roles: readonly string[]; readonly recordKey: Bytes };

export type ContractRolesOptions = Pick<ContractStatus, "chainView" | "grants"> & {
  readonly contract: string;
  readonly chainGraceMs: number;
  readonly nowMs: () => number;
};

/**
 * The contract's owner has the root role, and gives roles to workloads. These roles are valid only while the contract
 * lists them. The role `private` also needs its record in the store.
 *
 * No app needs the owner's role or a permit in order to keep serving. So these two get no grace period, and are never
 * taken from another member.
 */
export function createContractRoleLookup(options: ContractRolesOptions): ContractRoles {
  const { contract, chainView, grants, chainGraceMs, nowMs } = options;
  /** Every call needs its user's roles, and the contract may list a thousand apps. */
  let indexed:
    | { readonly workloads: Workloads; readonly byUser: ReadonlyMap<string, Grant> }
    | undefined;

  function findGrant(workloads: Workloads, name: string): Grant | undefined {
    if (indexed?.workloads !== workloads)
      indexed = { workloads, byUser: indexGrants(contract, workloads) };
    return indexed.byUser.get(name);
  }

  return (name, stored) => {
    const latest = chainView();
    if (latest === null) return [];
    const { owner, workloads } = latest.view;
    if (name === owner || name === permitHolder) {
      if (nowMs() - latest.readAtMs > aloneMsMax) return "expired";
      return name === owner ? [rootRole] : (findGrant(workloads, name)?.roles ?? []);
    }
    const grant = findGrant(grants()?.workloads ?? workloads, name);
    if (grant === undefined) return [];
    if (measureGraceLeftMs(latest, chainGraceMs, nowMs()) < 0) return "expired";
    const { roles, recordKey } = grant;
    if (!roles.includes(privateRole) || isGrantHonoured(stored, recordKey)) return roles;
    return roles.filter((role) => role !== privateRole);
  };
}

function indexGrants(contract: string, workloads: Workloads): ReadonlyMap<string, Grant> {
  const byUser = new Map<string, Grant>();
  for (const [name, listed] of Map.groupBy(workloads, ({ user }) => user)) {
    const roles = listed.map(({ role }) => role);
    byUser.set(name, { roles, recordKey: toGrantKey(contract, name) });
  }
  return byUser;
}
