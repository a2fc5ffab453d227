/** Workers as clients see them. */
import type { Rows } from "../../framework/service.ts";
import type { Job } from "../jobs/schema.ts";
import type { Worker } from "../market/workers.ts";

/** How long a worker stays active after a heartbeat. */
export const leaseMs = 30_000;

type Tables = { readonly jobs: Rows<Job>; readonly lookup: Rows<string>; readonly now: number };

export type WorkerView = ReturnType<typeof toWorkerView>;

export function toWorkerView({ jobs, lookup, now }: Tables, worker: Worker) {
  const taken = { jobs: 0, cpu: 0, memoryMb: 0 };
  for (const [, id] of lookup.entries(`held/${worker.address}/`)) {
    const { cpu = 0, memoryMb = 0 } = jobs.get(id)?.requirements ?? {};
    taken.jobs += 1;
    taken.cpu += cpu;
    taken.memoryMb += memoryMb;
  }
  const { cpu, memoryMb } = worker.capabilities;
  return {
    ...worker,
    isOnline: isOnline(worker, now),
    /** The resources of the jobs that the worker has claimed or was offered. */
    taken,
    /** The worker's utilization from 0 to 1: the used share of its cores or of its memory, whichever is larger. */
    load: Math.min(1, Math.max(taken.cpu / cpu, taken.memoryMb / memoryMb)),
  };
}

/**
 * A worker also counts as online just after its first registration on the chain, although it gets no jobs until its
 * first heartbeat.
 */
export function isOnline({ active, lastSeenMs }: Worker, now: number): boolean {
  return active || now < lastSeenMs + leaseMs;
}
