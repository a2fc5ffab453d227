/** Roles that the membership contract gives to users of the store, as this node reads it. */

import { type ContractRoles, privateRole, rootRole } from "../../stateMachine/etcd/rights.ts";
import { permitHolder } from "../../stateMachine/owners/dropRecord.ts";
import { isGrantHonoured } from "../../stateMachine/private/grants.ts";
import type { ChainView } from "../ports.ts";
import { measureGraceLeftMs } from "./chainGrace.ts";
import { aloneMsMax } from "./chainProgress.ts";
import type { ContractStatus } from "./contractStatus.ts";

type Workloads = ChainView["workloads"];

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
    | { readonly workloads: Workloads; readonly byUser: ReadonlyMap<string, Workloads> }
    | undefined;

  function listRoles(workloads: Workloads, name: string): readonly string[] {
    if (indexed?.workloads !== workloads)
      indexed = { workloads, byUser: Map.groupBy(workloads, ({ user }) => user) };
    return (indexed.byUser.get(name) ?? []).map(({ role }) => role);
  }

  return (name, stored) => {
    const latest = chainView();
    if (latest === null) return [];
    const { owner, workloads } = latest.view;
    if (name === owner || name === permitHolder) {
      if (nowMs() - latest.readAtMs > aloneMsMax) return "expired";
      return name === owner ? [rootRole] : listRoles(workloads, name);
    }
    const roles = listRoles(grants()?.workloads ?? workloads, name);
    if (roles.length > 0 && measureGraceLeftMs(latest, chainGraceMs, nowMs()) < 0) return "expired";
    return roles.filter((role) => role !== privateRole || isGrantHonoured(stored, contract, name));
  };
}
