/**
 * Responses and units in the form that clients of earlier systems expect. A response keeps its own fields where
 * possible.
 */
import { z } from "zod";
import { worker as storedWorker } from "../market/workers.ts";
import type { WorkerView } from "./view.ts";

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
