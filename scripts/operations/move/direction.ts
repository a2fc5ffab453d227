/** Refuses a move whose `--from` and `--to` look swapped. With `--overwrite` it would erase the cluster in use. */
import * as AbiEvent from "ox/AbiEvent";
import type { Address } from "viem";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { contractRevision } from "../../../node/src/chain/contract/version.ts";
import { UsageError } from "../../lib/command.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Cluster } from "./cluster.ts";
import { isClientKey, type KeyInventory } from "./keys.ts";

const ownershipTransferredEvent = AbiEvent.fromAbi(membershipAbi, "OwnershipTransferred");

/** @throws UsageError */
export async function requireNewerTarget(
  oldCluster: Cluster,
  newCluster: Cluster,
  sharesChain: boolean,
): Promise<void> {
  if (
    newCluster.version < oldCluster.version ||
    (sharesChain && (await isCreatedBefore(newCluster, oldCluster)))
  ) {
    throw swappedError(`the contract of ${newCluster.url} is older than that of ${oldCluster.url}`);
  }
}

/** @throws UsageError */
export function requireKeysAtSource(wanted: KeyInventory, present: KeyInventory): void {
  if (!wanted.carried.some(isClientKey) && present.carried.some(isClientKey)) {
    throw swappedError("only the cluster in --to has keys of clients");
  }
}

export function swappedError(symptom: string): UsageError {
  return new UsageError(
    `${symptom}: expected the old cluster in --from, and the new one in --to. To copy in this direction, use \`store save\` and \`store restore\``,
  );
}

/** A contract before revision 3 does not store its age. Without old events and old state, only its revision shows it. */
async function isCreatedBefore(one: Cluster, other: Cluster): Promise<boolean> {
  // Both blocks must come from one source, because on some rollups a contract sees the block numbers of Ethereum.
  for (const find of [readCreationBlock, searchCreationBlock]) {
    const blocks = await Promise.all([find(one), find(other)]).catch(() => null);
    if (blocks !== null) return blocks[0] < blocks[1];
  }
  const readRevision = ({ rpc, contract }: Cluster) => contractRevision(rpc, contract);
  return one.version === other.version && (await readRevision(one)) < (await readRevision(other));
}

function readCreationBlock({ rpc, contract }: Cluster): Promise<bigint> {
  const read = {
    address: contract as Address,
    abi: membershipAbi,
    functionName: "creationBlock",
  } as const;
  return createViemActions(rpc).readContract(read);
}

function searchCreationBlock(cluster: Cluster): Promise<bigint> {
  return findCreationBlockByEvent(cluster).catch(() => findCreationBlockByCode(cluster));
}

async function findCreationBlockByEvent({ rpc, contract }: Cluster): Promise<bigint> {
  const [creationLog] = await createViemActions(rpc).getLogs({
    address: contract as Address,
    event: ownershipTransferredEvent,
    args: { previousOwner: `0x${"0".repeat(40)}` },
    fromBlock: 0n,
  });
  if (creationLog === undefined) throw new Error("the endpoint has dropped old events");
  return creationLog.blockNumber;
}

async function findCreationBlockByCode({ rpc, contract }: Cluster): Promise<bigint> {
  const { getBlock, getCode } = createViemActions(rpc);
  let [low, high] = [0n, (await getBlock()).number];
  while (low < high) {
    const blockNumber = (low + high) / 2n;
    const code = await getCode({ address: contract as Address, blockNumber });
    if (code === undefined) low = blockNumber + 1n;
    else high = blockNumber;
  }
  return high;
}
