/**
 * Finds the compose hashes that were ever allowed. The contract cannot list them, so they come from its events.
 *
 * Many endpoints limit the range of blocks in a request, and some drop old events without saying so. The search
 * therefore goes backwards, and is complete only once it has seen the event of the contract's creation.
 */
import * as Abi from "ox/Abi";
import { type Endpoint, RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { ChainError } from "../../../../node/src/chain/errors.ts";
import { createViemActions } from "../../../lib/viem.ts";
import type { Address, Bytes32 } from "../../deploy/deployment.ts";

export type AddedComposeHashes = {
  readonly hashes: readonly Bytes32[];
  readonly isComplete: boolean;
};

const events = Abi.from([
  "event ComposeHashAdded(bytes32 composeHash)",
  "event OwnershipTransferred(address indexed previousOwner, address indexed newOwner)",
]);
/** Limits that providers commonly set on the number of blocks in one request, largest first. */
const rangeSizes = [100_000n, 10_000n, 2_000n, 500n, 100n, 10n];
const requestsMax = 50;

/** @param oldestBlock where an earlier search has ended */
export async function findAddedComposeHashes(
  rpc: Endpoint,
  contract: Address,
  newestBlock: bigint,
  oldestBlock = 0n,
): Promise<AddedComposeHashes> {
  const hashes = new Set<Bytes32>();
  const span = newestBlock - oldestBlock;
  const sizes = [span + 1n, ...rangeSizes.filter((size) => size <= span)];
  let toBlock = newestBlock;
  for (let requests = 0; requests < requestsMax && toBlock >= oldestBlock; requests += 1) {
    const [size] = sizes;
    if (size === undefined) break;
    const fromBlock = toBlock - oldestBlock < size ? oldestBlock : toBlock - size + 1n;
    const logs = await createViemActions(rpc)
      .getLogs({ address: contract, events, fromBlock, toBlock, strict: true })
      .catch(nullIfRefused);
    if (logs === null) {
      sizes.shift();
      continue;
    }
    for (const log of logs)
      if (log.eventName === "ComposeHashAdded") hashes.add(log.args.composeHash);
    const hasCreation = logs.some(
      (log) => log.eventName === "OwnershipTransferred" && BigInt(log.args.previousOwner) === 0n,
    );
    if (hasCreation) return { hashes: [...hashes], isComplete: true };
    toBlock = fromBlock - 1n;
  }
  return { hashes: [...hashes], isComplete: oldestBlock > 0n && toBlock < oldestBlock };
}

/** Endpoints refuse a range that is too large in many ways, including timeouts. */
function nullIfRefused(error: unknown): null {
  if (error instanceof RpcRefusal || error instanceof ChainError) return null;
  throw error;
}
