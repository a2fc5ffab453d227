/**
 * Responses and units in the form that clients of earlier systems expect. A response keeps its own fields where
 * possible.
 */
import { z } from "zod";
import { overview } from "./jobs/totals.ts";
import { worker as storedWorker } from "./market/workers.ts";
import type { Circuit } from "./privacy/members.ts";
import type { WorkerView } from "./workers/view.ts";

const mbPerGb = 1_024;
/** The threshold for guessing the unit: a GPU's memory is below this number in GB, and above it in MB. */
const vramGbMax = 511;

/** Clients of earlier systems send GB, but programs written for our own releases send MB under the same name. */
export function vramInMb(input: unknown): unknown {
  const amount = typeof input === "string" || typeof input === "number" ? Number(input) : 0;
  return amount > 0 && amount <= vramGbMax ? Math.ceil(amount * mbPerGb) : input;
}

const workerSchema = storedWorker.extend({
  isOnline: z.boolean(),
  taken: z.object({ jobs: z.int(), cpu: z.number(), memoryMb: z.number() }),
  load: z.number().describe("from 0 to 1"),
});

export const providerSchema = workerSchema.extend({
  gpuModel: z.string().nullable(),
  vram: z.number().describe("in GB"),
  lastSeen: z.string().describe("in ISO 8601"),
});

export function toProvider(worker: WorkerView): z.output<typeof providerSchema> {
  return {
    ...worker,
    gpuModel: worker.capabilities.gpuModel,
    vram: worker.capabilities.vramMb / mbPerGb,
    lastSeen: new Date(worker.lastSeenMs).toISOString(),
  };
}

export function completedJobs({ address, jobsCompleted }: WorkerView) {
  return { address, count: jobsCompleted };
}

export const computeNodeSchema = workerSchema.extend({
  id: z.string(),
  status: z.enum(["active", "offline"]),
  cpu: z.number(),
  memory: z.number().describe("in GB"),
  trust: z.number().describe("from 0 to 1"),
});

export function toComputeNode(worker: WorkerView): z.output<typeof computeNodeSchema> {
  return {
    ...worker,
    id: worker.address,
    status: worker.active ? "active" : "offline",
    cpu: worker.capabilities.cpu,
    memory: worker.capabilities.memoryMb / mbPerGb,
    trust: worker.reputation / 1_000,
  };
}

const percentage = z.number().nullable().describe("in percent; null while there is no data");

export const schedulerStatsSchema = overview.extend({
  queueLength: z.int(),
  slaCompliance: z.record(z.string(), percentage),
  resourceUtilization: z.object({ cpu: percentage }),
  optimizationScore: z.number().nullable().describe("null: plans are not stored, so none is rated"),
});

export function schedulerStats(
  stats: z.output<typeof overview>,
): z.output<typeof schedulerStatsSchema> {
  const { promises, capacity } = stats;
  const compliance = Object.entries(promises).map(([tier, { kept, broken }]) => {
    return [tier, percent(kept, kept + broken)] as const;
  });
  return {
    ...stats,
    queueLength: stats.queue.length,
    slaCompliance: Object.fromEntries(compliance),
    resourceUtilization: { cpu: capacity.usedShare === null ? null : 100 * capacity.usedShare },
    optimizationScore: null,
  };
}

function percent(part: number, total: number): number | null {
  return total === 0 ? null : (100 * part) / total;
}

/** For these clients, a circuit exists only while requests use it. */
export function circuitsInUse(circuits: readonly Circuit[]): readonly Circuit[] {
  return circuits.filter(({ isInUse }) => isInUse);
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
