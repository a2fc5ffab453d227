/** Roles that the membership contract gives to users of the store, as this node reads it. */

import { type Lookup, privateRole, rootRole } from "../../stateMachine/etcd/rights.ts";
import { isGrantHonoured } from "../../stateMachine/private/grants.ts";
import type { ChainView } from "../ports.ts";
import type { ContractStatus } from "./contractStatus.ts";

type Workloads = ChainView["workloads"];

/**
 * Roles expire when the view of the contract is older than this, as with attestation. Otherwise a host could hide
 * changes forever.
 */
const viewMsMax = 3_600_000;

/**
 * The contract's owner has the root role, and gives roles to workloads. These roles are valid only while the contract
 * lists them. The role `private` also needs its record in the store.
 */
export function createContractRoleLookup(
  contract: string,
  chainView: ContractStatus["chainView"],
  nowMs: () => number,
): (name: string, stored: Lookup) => readonly string[] {
  /** Every call needs its user's roles, and the contract may list a thousand apps. */
  let indexed:
    | { readonly workloads: Workloads; readonly byUser: ReadonlyMap<string, Workloads> }
    | undefined;
  return (name, stored) => {
    const latest = chainView();
    if (latest === null || nowMs() - latest.readAtMs > viewMsMax) return [];
    const { owner, workloads } = latest.view;
    if (name === owner) return [rootRole];
    if (indexed?.workloads !== workloads)
      indexed = { workloads, byUser: Map.groupBy(workloads, ({ user }) => user) };
    return (indexed.byUser.get(name) ?? [])
      .map(({ role }) => role)
      .filter((role) => role !== privateRole || isGrantHonoured(stored, contract, name));
  };
}
