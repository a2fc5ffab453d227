/** The contracts beside the membership contract: finds their lasting addresses, and those still to be created. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { missingOf } from "../../contracts/factory.ts";
import { findGovernance, type GovernanceContract } from "../../contracts/governance.ts";
import { findJobContracts, type JobContract } from "../../contracts/jobBook.ts";
import { hasCode } from "./carryOut.ts";
import type { Address, Deployment } from "./deployment.ts";

type Placed = Deployment & { readonly contract: Address };
type Contract = JobContract | GovernanceContract;

/**
 * Notes the address of each contract. An address noted before stays if there is a contract: an earlier version may have
 * created it.
 *
 * @throws ChainError, RpcRefusal
 */
export async function locate(rpc: Endpoint, deployment: Placed): Promise<Placed> {
  const found = await contractsFor(rpc, deployment);
  const contracts = await Promise.all(
    found.map(async ({ kind, address }) => {
      const { [kind]: noted = address } = deployment.contracts;
      return [kind, (await hasCode(rpc, noted)) ? noted : address] as const;
    }),
  );
  return { ...deployment, contracts: Object.fromEntries(contracts) };
}

/** In the order in which to create them. */
export async function missingContracts(
  rpc: Endpoint,
  deployment: Placed,
): Promise<readonly Contract[]> {
  const { contracts } = deployment;
  const wanted = await contractsFor(rpc, deployment);
  // Contracts at other addresses exist already.
  const here = wanted.filter(({ kind, address }) => (contracts[kind] ?? address) === address);
  return await missingOf(rpc, here);
}

async function contractsFor(
  rpc: Endpoint,
  { contract, jobBook, founder }: Placed,
): Promise<readonly Contract[]> {
  return [
    ...(jobBook ? await findJobContracts(rpc, contract) : []),
    ...(founder === null ? [] : await findGovernance(rpc, contract, founder)),
  ];
}
