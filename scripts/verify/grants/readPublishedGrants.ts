/** Reads the copy of the members' record of grants that the membership contract keeps. */
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { contractRevision, listsRevision } from "../../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { GrantEvents } from "./grantEvents.ts";

/** @throws ChainError, RpcRefusal */
export async function readPublishedGrants(rpc: Endpoint, contract: string): Promise<GrantEvents> {
  if ((await contractRevision(rpc, contract)) < listsRevision)
    return { items: [], isComplete: false };
  const read = {
    address: contract as Address,
    abi: membershipAbi,
    functionName: "privateGrants",
  } as const;
  const grants = await createViemActions(rpc).readContract(read);
  const items = grants.map(({ appId, composeHash, blockNumber }) => ({
    appId: appId.slice(2).toLowerCase(),
    composeHash: composeHash.slice(2),
    block: Number(blockNumber),
  }));
  return { items, isComplete: true };
}
