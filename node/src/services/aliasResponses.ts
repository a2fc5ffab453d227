/**
 * Responses and units in the form that clients of earlier systems expect. A response keeps its own fields where
 * possible.
 */
import type { z } from "zod";
import type { overview } from "./jobs/totals.ts";
import type { WorkerView } from "./workers/view.ts";

const mbPerGb = 1_024;
/** GPUs have less than this in GB, and more in MB. */
const vramGbMax = 511;

/** Those clients count in GB, but programs for our own releases send MB under the same name. */
export function vramInMb(input: unknown): unknown {
  const amount = typeof input === "string" || typeof input === "number" ? Number(input) : 0;
  return amount > 0 && amount <= vramGbMax ? Math.ceil(amount * mbPerGb) : input;
}

export function asProvider(worker: WorkerView) {
  return {
    ...worker,
    gpuModel: worker.capabilities.gpuModel,
    /** In GB. */
    vram: worker.capabilities.vramMb / mbPerGb,
    lastSeen: new Date(worker.lastSeenMs).toISOString(),
  };
}

export function completedJobs({ address, jobsCompleted }: WorkerView) {
  return { address, count: jobsCompleted };
}

export function asComputeNode(worker: WorkerView) {
  return {
    ...worker,
    id: worker.address,
    status: worker.active ? "active" : "offline",
    cpu: worker.capabilities.cpu,
    /** In GB. */
    memory: worker.capabilities.memoryMb / mbPerGb,
    /** From 0 to 1. */
    trust: worker.reputation / 1_000,
  };
}

/** Its own figures are in percent; null while there is nothing to count. */
export function schedulerStats(stats: z.output<typeof overview>) {
  const { promises, capacity, attempts, attemptsFailed } = stats;
  const compliance = Object.entries(promises).map(([tier, { kept, broken }]) => {
    return [tier, percent(kept, kept + broken)] as const;
  });
  return {
    ...stats,
    queueLength: stats.queue.length,
    slaCompliance: Object.fromEntries(compliance),
    resourceUtilization: { cpu: capacity.usedShare === null ? null : 100 * capacity.usedShare },
    /** How well jobs were placed: the share of claims that did not end without a result. */
    optimizationScore: percent(attempts - attemptsFailed, attempts),
  };
}

function percent(part: number, all: number): number | null {
  return all === 0 ? null : (100 * part) / all;
}

type Status = {
  readonly node: { readonly wallet: string | null; readonly instanceId: string | null };
  readonly chain: { readonly id: number | null; readonly contract: string | null };
};

export function walletInfo({ node, chain }: Status) {
  return {
    address: node.wallet,
    // A node has no other source for its key than the guest agent.
    wallet_type: "dstack",
    instance_id: node.instanceId,
    chain_id: chain.id,
    contract_address: chain.contract,
  };
}
