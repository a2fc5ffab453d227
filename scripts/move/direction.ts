/** Refuses a move whose `--from` and `--to` look swapped. With `--overwrite` it would erase the cluster in use. */
import type { Address } from "viem";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { contractRevision } from "../../node/src/chain/contract/version.ts";
import { UsageError } from "../lib/command.ts";
import { createViemActions } from "../lib/viem.ts";
import type { Cluster } from "./cluster.ts";
import { isClientKey, type KeyInventory } from "./keys.ts";

/** From this revision on, a contract stores the block of its creation. */
const creationBlockRevision = 3;

/** @throws UsageError; ChainError if the chain cannot be read */
export async function requireNewerTarget(
  oldCluster: Cluster,
  newCluster: Cluster,
  sharesChain: boolean,
): Promise<void> {
  const order =
    newCluster.version - oldCluster.version ||
    (sharesChain ? await compareCreation(newCluster, oldCluster) : 1);
  if (order > 0) return;
  const relation = order < 0 ? "is older" : "cannot show that it is newer";
  throw swappedError(
    `the contract of ${newCluster.url} ${relation} than that of ${oldCluster.url}`,
  );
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

/** @returns a positive number if `one` is newer, a negative one if it is older, and 0 if the contracts do not show it */
async function compareCreation(one: Cluster, other: Cluster): Promise<number> {
  const ownRevision = await contractRevision(one.rpc, one.contract);
  const otherRevision = await contractRevision(other.rpc, other.contract);
  if (Math.min(ownRevision, otherRevision) < creationBlockRevision)
    return ownRevision - otherRevision;
  // Contracts of one block are equally new, and a move between them is allowed.
  return (await readCreationBlock(one)) < (await readCreationBlock(other)) ? -1 : 1;
}

function readCreationBlock({ rpc, contract }: Cluster): Promise<bigint> {
  const read = {
    address: contract as Address,
    abi: membershipAbi,
    functionName: "creationBlock",
  } as const;
  return createViemActions(rpc).readContract(read);
}
