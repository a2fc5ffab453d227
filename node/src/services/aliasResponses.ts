/**
 * Responses and units in the form that clients of earlier systems expect. A response keeps its own fields where
 * possible.
 */
import type { z } from "zod";
import type { overview } from "./jobs/totals.ts";
import type { WorkerView } from "./workers/view.ts";

const mbPerGb = 1_024;
/** The threshold for guessing the unit: a GPU's memory is below this number in GB, and above it in MB. */
const vramGbMax = 511;

/** Clients of earlier systems send GB, but programs written for our own releases send MB under the same name. */
export function vramInMb(input: unknown): unknown {
  const amount = typeof input === "string" || typeof input === "number" ? Number(input) : 0;
  return amount > 0 && amount <= vramGbMax ? Math.ceil(amount * mbPerGb) : input;
}

export function toProvider(worker: WorkerView) {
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

export function toComputeNode(worker: WorkerView) {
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

/** The added figures are percentages. They are null while there is no data. */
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

function percent(part: number, total: number): number | null {
  return total === 0 ? null : (100 * part) / total;
}

type Status = {
  readonly node: { readonly wallet: string | null; readonly instanceId: string | null };
  readonly chain: { readonly id: number | null; readonly contract: string | null };
};

export function walletInfo({ node, chain }: Status) {
  return {
    address: node.wallet,
    // The guest agent is the only source of a node's key.
    wallet_type: "dstack",
    instance_id: node.instanceId,
    chain_id: chain.id,
    contract_address: chain.contract,
  };
}
