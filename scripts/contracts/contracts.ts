/** Finds all contracts that belong to a cluster on a development chain. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { findDevelopmentBook } from "./deploymentBook.ts";
import { findDevelopmentGovernance } from "./governance.ts";
import { findJobAddresses } from "./jobBook.ts";

export type Contracts = Awaited<ReturnType<typeof findContracts>>;

/** Addresses by the contracts' names. @throws ChainError, RpcRefusal */
export async function findContracts(rpc: Endpoint, contract: string) {
  const [jobs, { address: deploymentBook }, governance] = await Promise.all([
    findJobAddresses(rpc, contract),
    findDevelopmentBook(rpc, contract),
    findDevelopmentGovernance(rpc, contract),
  ]);
  return { contract, ...jobs, deploymentBook, governance };
}
