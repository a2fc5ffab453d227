import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Contracts } from "../clusterAccess/record.ts";

/** Finds all contracts that belong to a cluster on a development chain. @throws ChainError, RpcRefusal */
export async function findContracts(rpc: Endpoint, contract: string): Promise<Contracts> {
  // Loaded only now, because `status` rarely needs the contracts' bytecode.
  const { optional } = await import("../optionalSystems.ts");
  return (await optional.developmentChain?.findContracts(rpc, contract)) ?? { contract };
}
