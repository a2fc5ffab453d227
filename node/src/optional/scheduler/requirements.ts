/** The requirements that a worker must meet to be eligible for a job, regardless of its current load. */

import { toMilliCpu } from "./room.ts";
import type { Job, Worker } from "./types.ts";

type Requirement = {
  /** Ends the sentence "nobody …". */
  readonly description: string;
  readonly isMet: (worker: Worker) => boolean;
};

/** @returns the eligible workers, busy or not; or why there are none */
export function findEligibleHosts<Host extends { readonly worker: Worker }>(
  job: Job,
  hosts: readonly Host[],
): readonly Host[] | string {
  const requirements = listRequirements(job);
  let eligible = hosts;
  for (const { isMet } of requirements) eligible = eligible.filter(({ worker }) => isMet(worker));
  return eligible.length > 0 ? eligible : explainNoneEligible(requirements, hosts);
}

export function isAnyEligible(job: Job, workers: readonly Worker[]): boolean {
  const requirements = listRequirements(job);
  return workers.some((worker) => requirements.every(({ isMet }) => isMet(worker)));
}

function listRequirements(job: Job): readonly Requirement[] {
  const { needs, provider, minReputation, gpuModel, vramMb, avoid, reward } = job;
  const requirements: readonly (Requirement & { readonly applies: boolean })[] = [
    { applies: true, description: `runs ${job.kind}`, isMet: (worker) => worker[job.kind] },
    {
      applies: provider !== null,
      description: `is ${provider}`,
      isMet: ({ address }) => address === provider,
    },
    { applies: job.verifiedOnly, description: "is verified", isMet: ({ verified }) => verified },
    {
      applies: minReputation > 0,
      description: `has a reputation of ${minReputation}`,
      isMet: ({ reputation }) => reputation >= minReputation,
    },
    {
      applies: gpuModel !== null,
      description: `has the GPU ${gpuModel}`,
      isMet: (worker) => worker.gpuModel === gpuModel,
    },
    {
      applies: vramMb > 0,
      description: `has ${vramMb} MB of VRAM free`,
      isMet: (worker) => worker.vramMb >= vramMb,
    },
    {
      applies: needs.cpu > 0,
      description: `has ${needs.cpu} CPUs`,
      isMet: ({ total }) => toMilliCpu(total.cpu) >= toMilliCpu(needs.cpu),
    },
    {
      applies: needs.memoryMb > 0,
      description: `has ${needs.memoryMb} MB of memory`,
      isMet: ({ total }) => total.memoryMb >= needs.memoryMb,
    },
    { applies: job.network, description: "lends its network", isMet: ({ network }) => network },
    { applies: true, description: "does it for its reward", isMet: ({ price }) => price <= reward },
    {
      applies: avoid.length > 0,
      description: "has not had a turn at it",
      isMet: ({ address }) => !avoid.includes(address),
    },
  ];
  return requirements.filter(({ applies }) => applies);
}

/**
 * Names a minimal set of requirements that no worker meets: if any one of them were dropped, some worker would meet the
 * rest.
 */
function explainNoneEligible(
  requirements: readonly Requirement[],
  hosts: readonly { readonly worker: Worker }[],
): string {
  if (hosts.length === 0) return "there are no workers";
  let essential = requirements;
  for (const requirement of requirements) {
    const remaining = essential.filter((other) => other !== requirement);
    const isAnyMatch = hosts.some(({ worker }) => remaining.every(({ isMet }) => isMet(worker)));
    if (!isAnyMatch) essential = remaining;
  }
  return `nobody ${essential.map(({ description }) => description).join(" and ")}`;
}
