/** The transactions with which the contract's owner grants a workload a role, or revokes its roles. */
import * as AbiFunction from "ox/AbiFunction";
import { workloadsAbi } from "../../node/src/chain/abi/workloads.abi.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../node/src/chain/contract/workloads.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { AppVersion } from "../../node/src/runtime/attestation.ts";
import type { WorkloadRole } from "../../node/src/runtime/ports.ts";
import { isAnyVersionUser } from "../../node/src/stateMachine/etcd/anyVersion.ts";
import { factory } from "../contracts/factory.ts";
import { workloadsBytecode } from "../contracts/workloads.bytecode.ts";
import type { Step } from "../deploy/plan/planTypes.ts";
import { hasCode } from "../deploy/transactions/sendSteps.ts";
import type { Address } from "../deploymentState/deployment.ts";

/** Gas limits of whole transactions. */
const gasLimits = { create: 900_000n, change: 700_000n };
/** The contract's `WORKLOADS_MAX`. */
const entriesMax = 64;
const noSalt = `0x${"00".repeat(32)}` as const;
const functions = {
  allow: AbiFunction.fromAbi(workloadsAbi, "allow"),
  disallow: AbiFunction.fromAbi(workloadsAbi, "disallow"),
};

export type RoleChange = {
  readonly contract: Address;
  readonly owner: Address;
  readonly user: string;
  /** The role to grant, or null to revoke all roles. */
  readonly role: string | null;
};

/** @returns no steps if the change is already made. @throws Error if the list is full */
export async function planRoleChange(
  rpc: Endpoint,
  { contract, owner, user, role }: RoleChange,
): Promise<readonly Step[]> {
  const roles = await readRoles(rpc, contract, user);
  if (role === null ? roles.length === 0 : roles.includes(role)) return [];
  // A timelock would report this only after its delay.
  if (role !== null && (await readGrants(rpc, contract)).length >= entriesMax) {
    throw new Error(
      `the contract's list of grants and permits is full, with ${entriesMax} entries: first revoke a version that no longer runs, with \`workload APP_ID/COMPOSE_HASH --remove\``,
    );
  }
  const { appId, composeHash } = parseUser(user);
  const workloadArgs = [contract, `0x${appId}`, `0x${composeHash}`] as const;
  const data =
    role === null
      ? AbiFunction.encodeData(functions.disallow, workloadArgs)
      : AbiFunction.encodeData(functions.allow, [...workloadArgs, role]);
  const holder = isAnyVersionUser(user)
    ? `any version of the app ${appId}`
    : `the workload ${user}`;
  const what =
    role === null ? `revoke all roles granted to ${holder}` : `grant the role ${role} to ${holder}`;
  const call = { to: workloadsContract, data, value: 0n, gas: gasLimits.change } as const;
  const contractExists = await hasCode(rpc, workloadsContract);
  return [...(contractExists ? [] : [createContractStep]), { what, by: owner, ...call }];
}

export async function readRoles(
  rpc: Endpoint,
  contract: string,
  user: string,
): Promise<readonly string[]> {
  const grants = await readGrants(rpc, contract);
  return grants.filter((each) => each.user === user).map((each) => each.role);
}

export function readGrants(rpc: Endpoint, contract: string): Promise<readonly WorkloadRole[]> {
  return readWorkloads(createViewCalls(rpc, workloadsContract), contract, "latest");
}

export function parseUser(user: string): AppVersion {
  const [appId = "", composeHash = ""] = user.split("/");
  return { appId, composeHash };
}

/** Creates the contract that lists workloads. Anyone can send this transaction, which is needed once per chain. */
const createContractStep: Step = {
  what: "create the contract that lists workloads, for all clusters of this chain",
  by: "anyone",
  to: factory,
  data: `${noSalt}${workloadsBytecode.slice(2)}`,
  value: 0n,
  gas: gasLimits.create,
  creates: workloadsContract,
};
