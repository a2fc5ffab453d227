/**
 * Finds what has to be settled before a move. Only the old members can sign a job's outcome, so a worker loses its
 * reward if they stop before it is paid. A proposal that calls the old contracts would not reach the new ones.
 */
import type { Address } from "viem";
import { jobBookAbi } from "../../../node/src/chain/abi/jobBook.abi.ts";
import { isOpen, type Phase } from "../../../node/src/services/governance/phases.ts";
import { findJobAddresses } from "../../contracts/jobBook.ts";
import { readVersion } from "../../contracts/version.ts";
import { viemAt } from "../../lib/viem.ts";
import { type Cluster, fetchSource } from "./cluster.ts";

export type Unsettled = {
  /** Jobs whose rewards are still in a job book, by their ids in the cluster. */
  readonly jobs: readonly string[];
  readonly proposals: readonly string[];
};

type Proposal = {
  readonly id: string;
  readonly phase: Phase;
  readonly calls: readonly { readonly to: string; readonly data: string }[];
};

const callsAtOnce = 20n;

export async function findUnsettled(old: Cluster): Promise<Unsettled> {
  const { jobBook } = await findJobAddresses(old.rpc, old.contract);
  const books = new Set([jobBook, (await fetchSource(old, "jobbook"))?.address ?? jobBook]);
  const jobs: string[] = [];
  for (const book of books) jobs.push(...(await unpaidJobs(old, book)));
  return { jobs, proposals: await openProposals(old, [old.contract, ...books]) };
}

/** Asks the chain, because the members may not have seen the newest jobs yet. */
async function unpaidJobs({ rpc }: Cluster, address: Address): Promise<readonly string[]> {
  const { getCode, readContract } = viemAt(rpc);
  if ((await getCode({ address })) === undefined) return [];
  await readVersion(rpc, address, "JobBook");
  const book = { address, abi: jobBookAbi };
  const count = await readContract({ ...book, functionName: "jobCount" });
  async function unpaid(id: bigint): Promise<readonly string[]> {
    const { escrow } = await readContract({ ...book, functionName: "jobOf", args: [id] });
    return escrow > 0n ? [`c${id}`] : [];
  }
  const found: string[] = [];
  for (let first = 1n; first <= count; first += callsAtOnce) {
    const ids = Array.from({ length: Number(callsAtOnce) }, (_, at) => first + BigInt(at));
    found.push(...(await Promise.all(ids.filter((id) => id <= count).map(unpaid))).flat());
  }
  return found;
}

/** A call counts if it goes to one of the contracts, or has one as an argument, as calls of `Workloads` do. */
async function openProposals(
  old: Cluster,
  contracts: readonly string[],
): Promise<readonly string[]> {
  const path = "/api/v1/governance/proposals";
  const listed = (await old.get<readonly Proposal[]>(path)) ?? [];
  const found: string[] = [];
  for (const { id } of listed.filter(({ phase }) => isOpen(phase))) {
    const { calls = [] } = (await old.get<Proposal>(`${path}/${id}`)) ?? {};
    const text = calls
      .map(({ to, data }) => `${to} ${data}`)
      .join(" ")
      .toLowerCase();
    // Every proposal has calls: if none is shown, the members have not stored them.
    if (calls.length === 0 || contracts.some((each) => text.includes(each.slice(2))))
      found.push(id);
  }
  return found;
}
