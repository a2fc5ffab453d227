/** Finds the compose hashes that were ever allowed. A contract before revision 3 has them only in its events. */
import * as Abi from "ox/Abi";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import type { BlockRange, Page } from "../../../../node/src/runtime/contract/logRanges.ts";
import { createViemActions } from "../../../lib/viem.ts";
import type { Address, Bytes32 } from "../../deploy/deployment.ts";
import { searchBackwards } from "../searchBackwards.ts";

export type AddedComposeHashes = {
  readonly hashes: readonly Bytes32[];
  readonly isComplete: boolean;
};

const events = Abi.from([
  "event ComposeHashAdded(bytes32 composeHash)",
  "event OwnershipTransferred(address indexed previousOwner, address indexed newOwner)",
]);

/** @param oldestBlock where an earlier search has ended */
export async function findAddedComposeHashes(
  rpc: Endpoint,
  contract: Address,
  newestBlock: bigint,
  oldestBlock = 0n,
): Promise<AddedComposeHashes> {
  async function fetchPage(range: BlockRange): Promise<Page<Bytes32>> {
    const logs = await createViemActions(rpc).getLogs({
      address: contract,
      events,
      ...range,
      strict: true,
    });
    return {
      items: logs.flatMap((log) =>
        log.eventName === "ComposeHashAdded" ? log.args.composeHash : [],
      ),
      isLast: logs.some(
        (log) => log.eventName === "OwnershipTransferred" && BigInt(log.args.previousOwner) === 0n,
      ),
    };
  }
  const { items, isComplete } = await searchBackwards(fetchPage, newestBlock, oldestBlock);
  return { hashes: [...new Set(items)], isComplete };
}
