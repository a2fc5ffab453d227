/**
 * Finds the addresses of the contracts other than the membership contract, and which of them still have to be created.
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { findMissingContracts, type NamedCreation } from "../../contracts/factory.ts";
import { timelockCreation } from "../../contracts/plainTimelock.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import { optional } from "../../optionalSystems.ts";
import { hasCode } from "../transactions/sendSteps.ts";

type DeploymentWithContract = Deployment & { readonly contract: Address };

/**
 * Records the address of each contract. A recorded address is kept if a contract exists there, because an earlier
 * version may have created it.
 *
 * @throws ChainError, RpcRefusal
 */
export async function locateContracts(
  rpc: Endpoint,
  deployment: DeploymentWithContract,
): Promise<DeploymentWithContract> {
  const wantedContracts = await findWantedContracts(rpc, deployment);
  const contracts = await Promise.all(
    wantedContracts.map(async ({ kind, address }) => {
      const { [kind]: recorded = address } = deployment.contracts;
      return [kind, (await hasCode(rpc, recorded)) ? recorded : address] as const;
    }),
  );
  return { ...deployment, contracts: Object.fromEntries(contracts) };
}

/** Returns the contracts that do not exist yet, in the order in which to create them. */
export async function missingContracts(
  rpc: Endpoint,
  deployment: DeploymentWithContract,
): Promise<readonly NamedCreation[]> {
  const { contracts } = deployment;
  const wanted = await findWantedContracts(rpc, deployment);
  // A contract whose recorded address differs from the derived one exists already.
  const atDerivedAddress = wanted.filter(
    ({ kind, address }) => (contracts[kind] ?? address) === address,
  );
  return await findMissingContracts(rpc, atDerivedAddress);
}

async function findWantedContracts(
  rpc: Endpoint,
  { contract, jobBook, founder, timelock }: DeploymentWithContract,
): Promise<readonly NamedCreation[]> {
  return [
    ...(jobBook ? ((await optional.findJobContracts?.(rpc, contract)) ?? []) : []),
    ...(founder === null ? [] : ((await optional.findGovernance?.(rpc, contract, founder)) ?? [])),
    ...(timelock === undefined ? [] : [timelockCreation(contract, timelock)]),
  ];
}
