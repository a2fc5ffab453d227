/** Deletes workers that did no work, and what they leave behind. Creating keys costs nothing, so there may be many. */
import type { Service } from "../../framework/service.ts";
import { forgetNonce } from "../../services/forgottenNonces.ts";
import type { Worker } from "../market/workers.ts";
import type { WorkerTables, workerTables } from "./tables.ts";

export const deleteAfterMs = 600_000;

export function declareReclaimers(base: Service<typeof workerTables>): void {
  base.reclaim("workers", (context, id, { isForced }) => {
    const worker = context.workers.get(id);
    if (worker === undefined) return;
    // A worker without a nonce has registered on the chain, and has more time for its first heartbeat.
    const isGone = context.nonces.has(id) && isSilent(context, worker);
    if ((isForced || isGone) && hasNoWork(context, worker)) deleteWorker(context, id);
  });
  base.reclaim("nonces", (context, id, options) => {
    const isInUse = context.workers.has(id) || hasJobs(context, `creator/${id}/`);
    if (!isInUse) forgetNonce(context, id, options);
  });
  base.reclaim("clusterEvents", ({ clusterEvents, workers }, id) => {
    const event = clusterEvents.get(id);
    if (event?.name !== "WorkerRegistered") return;
    const { worker } = event.args;
    if (!workers.has(String(worker))) clusterEvents.delete(id);
  });
}

/** The worker's nonce is kept, so that nobody can replay its signed calls to any service. */
export function deleteWorker(context: WorkerTables, address: string): void {
  for (const rows of [context.given, context.reputation]) {
    for (const [id] of rows.entries(`${address}/`)) rows.delete(id);
  }
  context.workers.delete(address);
}

export function isSilent({ now }: WorkerTables, { lastSeenMs }: Worker): boolean {
  return now >= lastSeenMs + deleteAfterMs;
}

/** Whether the worker was never verified, and never had a job. */
export function isUnused(context: WorkerTables, { address, verifiedBy }: Worker): boolean {
  return verifiedBy === null && !hasJobs(context, `worker/${address}/`);
}

export function hasJobs({ lookup }: WorkerTables, prefix: string): boolean {
  return lookup.entries(prefix).next().done !== true;
}

/** Like `isUnused`, but jobs that the worker has only failed or given back do not count. */
function hasNoWork({ lookup, jobs }: WorkerTables, worker: Worker): boolean {
  const { address, verifiedBy, jobsCompleted } = worker;
  if (verifiedBy !== null || jobsCompleted > 0) return false;
  for (const [, id] of lookup.entries(`worker/${address}/`)) {
    const job = jobs.get(id);
    if (job?.worker === address || job?.answers.some((answer) => answer.worker === address))
      return false;
  }
  return true;
}
