/**
 * Voting tokens and stakes are not bound to a membership contract. So on the same chain the new members follow the old
 * governance, and nobody has to unstake.
 */
import * as Abi from "ox/Abi";
import type { Address } from "viem";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createViemActions, nullIfLacking } from "../lib/viem.ts";
import { optional } from "../optionalSystems.ts";
import { type Cluster, fetchSource, type Source, type Stakes } from "./cluster.ts";

export type Governance = Stakes & {
  /**
   * Whether the new cluster takes over this governance. It does not if it follows another governance, or is on another
   * chain.
   */
  readonly isKept: boolean;
  readonly timelock: string;
  readonly staking: string;
};

type Plan = {
  readonly governance: Governance | null;
  /** The sources that the new members do not follow yet, by name. */
  readonly missing: ReadonlyMap<string, Source>;
};

const sourceNames = ["clustertoken", "staking", "governor", "timelock", "clusterparams"];
const timelockAbi = Abi.from(["function getMinDelay() view returns (uint256)"]);

/** @param newCluster null if it cannot be read, because a restore is replacing its sources */
export async function planGovernance(
  oldCluster: Cluster,
  newCluster: Cluster | null,
  isSameChain: boolean,
): Promise<Plan> {
  const [wanted, present] = await Promise.all([
    fetchGovernanceSources(oldCluster),
    newCluster === null ? new Map<string, Source>() : fetchGovernanceSources(newCluster),
  ]);
  const [staking, timelock] = [wanted.get("staking")?.address, wanted.get("timelock")?.address];
  const checks = await optional.loadMoveChecks?.();
  if (staking === undefined || timelock === undefined || checks === undefined)
    return { governance: null, missing: new Map() };
  const stakes = await checks.readStakes(oldCluster.rpc, staking);
  const isKept =
    isSameChain &&
    [...present].every(([name, { address }]) => wanted.get(name)?.address === address);
  return {
    governance: { isKept, timelock, staking, ...stakes },
    missing: new Map([...wanted].filter(([name]) => isKept && !present.has(name))),
  };
}

/** Makes the new members follow the old governance, if they can keep it. */
export async function followGovernance(
  oldCluster: Cluster,
  newCluster: Cluster,
  isSameChain: boolean,
): Promise<void> {
  const { missing } = await planGovernance(oldCluster, newCluster, isSameChain);
  for (const [name, source] of missing)
    await newCluster.put(`/api/v1/events/sources/${name}`, source);
}

/** A timelock that owns the contract or was offered it, as by `deploy --governed`; null: there is none. */
export async function findOwningTimelock({
  rpc,
  contract,
  owner,
}: Cluster): Promise<string | null> {
  const { readContract } = createViemActions(rpc);
  const membership = { address: contract as Address, abi: membershipAbi };
  const pendingOwner = await readContract({ ...membership, functionName: "pendingOwner" });
  for (const address of [owner as Address, pendingOwner]) {
    const call = readContract({ address, abi: timelockAbi, functionName: "getMinDelay" });
    if ((await call.catch(nullIfLacking)) !== null) return address.toLowerCase();
  }
  return null;
}

async function fetchGovernanceSources(cluster: Cluster): Promise<ReadonlyMap<string, Source>> {
  const sources = new Map<string, Source>();
  for (const name of sourceNames) {
    const source = await fetchSource(cluster, name);
    if (source !== null) sources.set(name, source);
  }
  return sources;
}
