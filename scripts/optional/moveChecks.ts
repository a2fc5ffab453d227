/**
 * Finds what has to be settled before a move. Only the old members can sign a job's outcome, so a worker loses its
 * reward if they stop before it is paid. A proposal that calls the old contracts would not reach the new ones.
 */
import type { Address } from "viem";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { isOpen, type Phase } from "../../node/src/optional/governance/phases.ts";
import { createViemActions } from "../lib/viem.ts";
import { type Cluster, fetchSource, type Stakes, type Unsettled } from "../move/cluster.ts";
import { clusterStakingAbi } from "./contracts/governance.abi.ts";
import { jobBookAbi } from "./contracts/jobBook.abi.ts";
import { findJobAddresses } from "./contracts/jobBook.ts";
import { readVersion } from "./contracts/version.ts";

type Proposal = {
  readonly id: string;
  readonly phase: Phase;
  readonly calls: readonly { readonly to: string; readonly data: string }[];
};

const concurrentCalls = 20n;
const secondsPerDay = 86_400;

export async function findUnsettled(oldCluster: Cluster): Promise<Unsettled> {
  const { jobBook } = await findJobAddresses(oldCluster.rpc, oldCluster.contract);
  const books = new Set([jobBook, (await fetchSource(oldCluster, "jobbook"))?.address ?? jobBook]);
  const jobs: string[] = [];
  for (const book of books) jobs.push(...(await unpaidJobs(oldCluster, book)));
  return { jobs, proposals: await openProposals(oldCluster, [oldCluster.contract, ...books]) };
}

export async function readStakes(rpc: Endpoint, staking: Address): Promise<Stakes> {
  await readVersion(rpc, staking, "ClusterStaking");
  const { readContract } = createViemActions(rpc);
  const contract = { address: staking, abi: clusterStakingAbi };
  const staked = await readContract({ ...contract, functionName: "totalStaked" });
  const coolDown = await readContract({ ...contract, functionName: "COOL_DOWN_SECONDS" });
  return { staked, coolDownDays: Number(coolDown) / secondsPerDay };
}

/** Asks the chain, because the members may not have seen the newest jobs yet. */
async function unpaidJobs({ rpc }: Cluster, address: Address): Promise<readonly string[]> {
  const { getCode, readContract } = createViemActions(rpc);
  if ((await getCode({ address })) === undefined) return [];
  await readVersion(rpc, address, "JobBook");
  const book = { address, abi: jobBookAbi };
  const count = await readContract({ ...book, functionName: "jobCount" });
  async function idIfUnpaid(id: bigint): Promise<readonly string[]> {
    const { escrow } = await readContract({ ...book, functionName: "jobOf", args: [id] });
    return escrow > 0n ? [`c${id}`] : [];
  }
  const unpaidIds: string[] = [];
  for (let first = 1n; first <= count; first += concurrentCalls) {
    const ids = Array.from(
      { length: Number(concurrentCalls) },
      (_, offset) => first + BigInt(offset),
    );
    unpaidIds.push(...(await Promise.all(ids.filter((id) => id <= count).map(idIfUnpaid))).flat());
  }
  return unpaidIds;
}

/**
 * A proposal is relevant if one of its calls goes to one of the contracts, or has one of them as an argument, as calls
 * to `Workloads` do.
 */
async function openProposals(
  oldCluster: Cluster,
  contracts: readonly string[],
): Promise<readonly string[]> {
  const path = "/api/v1/governance/proposals";
  const listed = (await oldCluster.get<readonly Proposal[]>(path)) ?? [];
  const proposalIds: string[] = [];
  for (const { id } of listed.filter(({ phase }) => isOpen(phase))) {
    const { calls = [] } = (await oldCluster.get<Proposal>(`${path}/${id}`)) ?? {};
    const text = calls
      .map(({ to, data }) => `${to} ${data}`)
      .join(" ")
      .toLowerCase();
    // Every proposal has calls. If none is listed, the members have not stored them, so the proposal is assumed to be
    // relevant.
    if (calls.length === 0 || contracts.some((address) => text.includes(address.slice(2))))
      proposalIds.push(id);
  }
  return proposalIds;
}
