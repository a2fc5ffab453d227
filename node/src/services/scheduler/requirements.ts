/** The requirements that a worker must meet for a job, even if it has nothing else to do. */

import { milli } from "./room.ts";
import type { Job, Worker } from "./types.ts";

type Requirement = {
  /** Ends the sentence "nobody …". */
  readonly description: string;
  readonly isMet: (worker: Worker) => boolean;
};

/** @returns the able workers, busy or not; or why there are none */
export function ableTo<Host extends { readonly worker: Worker }>(
  job: Job,
  hosts: readonly Host[],
): readonly Host[] | string {
  const requirements = requirementsOf(job);
  let able = hosts;
  for (const { isMet } of requirements) able = able.filter(({ worker }) => isMet(worker));
  return able.length > 0 ? able : whyNobody(requirements, hosts);
}

export function isAnyAble(job: Job, workers: readonly Worker[]): boolean {
  const requirements = requirementsOf(job);
  return workers.some((worker) => requirements.every(({ isMet }) => isMet(worker)));
}

function requirementsOf(job: Job): readonly Requirement[] {
  const { needs, provider, minReputation, gpuModel, vramMb, avoid, reward } = job;
  const all: readonly (Requirement & { readonly isAsked: boolean })[] = [
    { isAsked: true, description: `runs ${job.kind}`, isMet: (worker) => worker[job.kind] },
    {
      isAsked: provider !== null,
      description: `is ${provider}`,
      isMet: ({ address }) => address === provider,
    },
    { isAsked: job.verifiedOnly, description: "is verified", isMet: ({ verified }) => verified },
    {
      isAsked: minReputation > 0,
      description: `has a reputation of ${minReputation}`,
      isMet: ({ reputation }) => reputation >= minReputation,
    },
    {
      isAsked: gpuModel !== null,
      description: `has the GPU ${gpuModel}`,
      isMet: (worker) => worker.gpuModel === gpuModel,
    },
    {
      isAsked: vramMb > 0,
      description: `has ${vramMb} MB of VRAM free`,
      isMet: (worker) => worker.vramMb >= vramMb,
    },
    {
      isAsked: needs.cpu > 0,
      description: `has ${needs.cpu} CPUs`,
      isMet: ({ total }) => milli(total.cpu) >= milli(needs.cpu),
    },
    {
      isAsked: needs.memoryMb > 0,
      description: `has ${needs.memoryMb} MB of memory`,
      isMet: ({ total }) => total.memoryMb >= needs.memoryMb,
    },
    { isAsked: job.network, description: "lends its network", isMet: ({ network }) => network },
    { isAsked: true, description: "does it for its reward", isMet: ({ price }) => price <= reward },
    {
      isAsked: avoid.length > 0,
      description: "has not had a turn at it",
      isMet: ({ address }) => !avoid.includes(address),
    },
  ];
  return all.filter(({ isAsked }) => isAsked);
}

/** Names only the requirements that matter: without any one of them, somebody could do it. */
function whyNobody(
  requirements: readonly Requirement[],
  hosts: readonly { readonly worker: Worker }[],
): string {
  if (hosts.length === 0) return "there are no workers";
  let named = requirements;
  for (const requirement of requirements) {
    const others = named.filter((other) => other !== requirement);
    const isSomebody = hosts.some(({ worker }) => others.every(({ isMet }) => isMet(worker)));
    if (!isSomebody) named = others;
  }
  return `nobody ${named.map(({ description }) => description).join(" and ")}`;
}
