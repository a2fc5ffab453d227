/** Finds the job that a call is about. */
import type { CommandContext } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { Worker } from "../market/workers.ts";
import { type Event, isFinal } from "./lifecycle.ts";
import { schedulePlanning } from "./planning.ts";
import type { Job } from "./schema.ts";
import {
  applyEvent,
  applyOverdueEvents,
  currentMoment,
  type JobTables,
  saveJob,
} from "./tables.ts";
import { startByMs } from "./tiers.ts";

export type JobCall = Pick<
  CommandContext<Record<never, never>, { readonly id: string }, unknown, unknown>,
  "params" | "refuse"
>;

/** Returns the job as it is now: everything due is applied, even if its timer has not fired. */
export function findJob(c: JobTables & JobCall): Job {
  const job = c.jobs.get(c.params.id) ?? c.refuse(404, "job.unknown", { id: c.params.id });
  return applyOverdueEvents(c, job);
}

/** For an id from `lookup`. */
export function requireJob({ jobs }: { readonly jobs: Rows<Job> }, id: string): Job {
  const job = jobs.get(id);
  if (job === undefined) throw new Error(`the job ${id} is looked up, and is not there`);
  return job;
}

type Workers = { readonly workers: { get(address: string): Worker | undefined } };

export function requireWorker(c: Workers & Pick<JobCall, "refuse">, worker: string): Worker {
  const detail = `${worker} is not a worker: expected one that GET /api/v1/workers lists`;
  return c.workers.get(worker) ?? c.refuse(404, "worker.unknown", { worker, detail });
}

/** @param by the address that caused it */
export function applyEventOrRefuse(
  c: JobTables & Pick<JobCall, "refuse">,
  job: Job,
  event: Event,
  by: string | null,
) {
  return applyEvent(c, job, event, by) ?? refuseState(c, job);
}

export function refuseState({ refuse }: Pick<JobCall, "refuse">, { status }: Job): never {
  return refuse(409, "job.state", {
    detail: `this cannot happen to a job that is ${status}`,
    state: status,
  });
}

/** For calls that only the job's creator may make. */
export function findOwnJob(c: JobTables & JobCall, by: string): Job {
  const job = findJob(c);
  if (job.creator === by) return job;
  return c.refuse(403, "job.notYours", { detail: `expected its creator, ${job.creator}` });
}

/** In seconds. Without it no deadline means anything. */
export function requireChainTime(c: JobTables & Pick<JobCall, "refuse">): number {
  const detail =
    "no block of the chain is confirmed yet: expected a worker to register, and this again some seconds later";
  return currentMoment(c)?.chainNow ?? c.refuse(409, "chainTime.unknown", { detail });
}

export type JobUpdate = {
  readonly paused?: boolean | undefined;
  readonly priority?: number | undefined;
};

/** Changes that a creator may make while the job is not over. */
export function updateJob(c: JobTables & JobCall, job: Job, { paused, priority }: JobUpdate): Job {
  if (isFinal(job)) return refuseState(c, job);
  // A paused job cannot be offered, so the offer is withdrawn.
  const isWithdrawn = paused === true && job.status === "assigned";
  const released = isWithdrawn
    ? applyEventOrRefuse(c, job, { kind: "released" }, job.creator)
    : job;
  const call = {
    paused: paused ?? released.paused,
    priority: priority ?? released.priority,
    wasPaused: released.wasPaused || paused === true,
    // Nobody could begin it while it was paused.
    ...(released.paused &&
      paused === false &&
      released.tier && { startByMs: startByMs(released.tier, c.now) }),
  };
  // The worker did not decline the offer.
  const changed = { ...released, ...call, passedBy: job.passedBy };
  saveJob(c, released, changed);
  schedulePlanning(c);
  return changed;
}
