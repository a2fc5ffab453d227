/** Jobs, compute nodes and the scheduler's statistics as Fog Compute's clients send and read them. */
import { z } from "zod";
import type { schedulerStats } from "../../../../../node/src/optional/jobs/aliasResponses.ts";
import type { HistoryEntry } from "../../../../../node/src/optional/jobs/schema.ts";
import type { toJobView } from "../../../../../node/src/optional/jobs/views.ts";
import type { WorkerView } from "../../../../../node/src/optional/workers/view.ts";
import type { Market } from "../../../jobs/worker/market.ts";
import { parseFields } from "../fields.ts";
import type { WriteHandler } from "../writes.ts";
import type { Notes } from "./notes.ts";
import type { Views } from "./views.ts";

type Job = ReturnType<typeof toJobView>;

const labels = z.object({ name: z.string().max(200).nullish(), sla_tier: z.string().nullish() });

/** Wraps the handler that posts a job, and keeps the job's name. Gold and silver are one tier, so it keeps that too. */
export function keepJobNames(post: WriteHandler, notes: Notes): WriteHandler {
  return async (input, ...request) => {
    const { name = null, sla_tier: sla = null } = parseFields(labels, input);
    const { name: _, ...jobFields } = input;
    const posted = await post(jobFields, ...request);
    // A job that was funded may be returned without its fields, if no member could be read.
    const { id, createdMs } = posted as Pick<Job, "id"> & Partial<Job>;
    if (createdMs !== undefined && (name ?? sla) !== null)
      await notes.addJob({ id, createdMs, name, sla });
    return { ...posted, name, sla, estimatedStartTime: null };
  };
}

const slaByTier = { fast: "platinum", standard: "gold", batch: "bronze" };

export function createJobViews(market: Pick<Market, "call">, notes: Notes): Views {
  function toFogJob({ id, createdMs, tier, requirements, worker }: Job) {
    const note = notes.findJob(id, createdMs);
    return {
      name: note?.name ?? null,
      sla: note?.sla ?? (tier && slaByTier[tier]),
      cpu: requirements?.cpu ?? null,
      memory: requirements && requirements.memoryMb / 1_024,
      gpu: requirements && countGpus(requirements),
      node: worker,
      submitted: new Date(createdMs).toISOString(),
    };
  }

  return {
    "GET /api/scheduler/jobs": ({ jobs }: { readonly jobs: readonly Job[] }, { req }) => ({
      jobs: jobs.map(toFogJob),
      filtered: req.query("status") !== undefined,
    }),
    async "GET /api/scheduler/jobs/:id"(job: Job) {
      const history = await market.call<readonly HistoryEntry[]>("GET /api/v1/jobs/:id/events", {
        params: { id: job.id },
      });
      const findTime = (status: string) => {
        const entry = history.findLast(({ from, to }) => to === status && from !== status);
        return entry === undefined ? null : new Date(entry.atMs).toISOString();
      };
      return { ...toFogJob(job), started: findTime("preparing"), completed: findTime("submitted") };
    },
    "GET /api/scheduler/nodes": ({ nodes }: { readonly nodes: readonly WorkerView[] }) => ({
      nodes: nodes.map((node) => ({ gpu: countGpus(node.capabilities), load: 100 * node.load })),
    }),
    "GET /api/scheduler/stats": toFogStats,
  };
}

/** Jobs and workers have at most one GPU. */
function countGpus({ gpuModel, vramMb }: Pick<WorkerView["capabilities"], "gpuModel" | "vramMb">) {
  return Number(gpuModel !== null || vramMb > 0);
}

function toFogStats({ jobs, byStatus, slaCompliance }: ReturnType<typeof schedulerStats>) {
  const { fast, standard, batch } = slaCompliance;
  return {
    totalJobs: jobs,
    pendingJobs: byStatus.open + byStatus.assigned,
    runningJobs: byStatus.preparing + byStatus.running,
    completedJobs: byStatus.submitted + byStatus.disputed + byStatus.confirmed,
    avgWaitTime: null,
    slaCompliance: { platinum: fast, gold: standard, silver: standard, bronze: batch },
    resourceUtilization: { memory: null, gpu: null },
  };
}
