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

/** Returns the job's current state. Overdue transitions are applied first, even if their timer has not fired yet. */
export function findJob(context: JobTables & JobCall): Job {
  const job =
    context.jobs.get(context.params.id) ??
    context.refuse(404, "job.unknown", { id: context.params.id });
  // A user has posted the job, or somebody has paid for it on the chain. What it can store is bounded.
  context.chargeTo("store");
  return applyOverdueEvents(context, job);
}

/** Returns the job for an id from the `lookup` index, which must exist. */
export function requireJob({ jobs }: { readonly jobs: Rows<Job> }, id: string): Job {
  const job = jobs.get(id);
  if (job === undefined) throw new Error(`the job ${id} is looked up, and is not there`);
  return job;
}

type Workers = { readonly workers: { get(address: string): Worker | undefined } };

export function requireWorker(context: Workers & Pick<JobCall, "refuse">, worker: string): Worker {
  const detail = `${worker} is not a worker: expected one that GET /api/v1/workers lists`;
  return context.workers.get(worker) ?? context.refuse(404, "worker.unknown", { worker, detail });
}

/** @param actor the address that caused the event */
export function applyEventOrRefuse(
  context: JobTables & Pick<JobCall, "refuse">,
  job: Job,
  event: Event,
  actor: string | null,
) {
  return applyEvent(context, job, event, actor) ?? refuseState(context, job);
}

export function refuseState({ refuse }: Pick<JobCall, "refuse">, { status }: Job): never {
  return refuse(409, "job.state", {
    detail: `this cannot happen to a job that is ${status}`,
    state: status,
  });
}

/** For calls that only the job's creator may make. */
export function findOwnJob(context: JobTables & JobCall, actor: string): Job {
  const job = findJob(context);
  if (job.creator === actor) return job;
  return context.refuse(403, "job.notYours", { detail: `expected its creator, ${job.creator}` });
}

/** Returns the chain's time in seconds. Refuses the call if that time is unknown, because deadlines depend on it. */
export function requireChainTime(context: JobTables & Pick<JobCall, "refuse">): number {
  const detail =
    "no block of the chain is confirmed yet: expected a worker to register, and this again some seconds later";
  return currentMoment(context)?.chainNow ?? context.refuse(409, "chainTime.unknown", { detail });
}

export type JobUpdate = {
  readonly paused?: boolean | undefined;
  readonly priority?: number | undefined;
};

/** Applies the changes that a creator may make to an unfinished job. */
export function updateJob(
  context: JobTables & JobCall,
  job: Job,
  { paused, priority }: JobUpdate,
): Job {
  if (isFinal(job)) return refuseState(context, job);
  // A paused job cannot be offered, so the offer is withdrawn.
  const isWithdrawn = paused === true && job.status === "assigned";
  const released = isWithdrawn
    ? applyEventOrRefuse(context, job, { kind: "released" }, job.creator)
    : job;
  const updatedFields = {
    paused: paused ?? released.paused,
    priority: priority ?? released.priority,
    wasPaused: released.wasPaused || paused === true,
    // Restart the start deadline, because no worker could start the job while it was paused.
    ...(released.paused &&
      paused === false &&
      released.tier && { startByMs: startByMs(released.tier, context.now) }),
  };
  // Keep the earlier `passedBy`, because the offer was withdrawn, not declined by the worker.
  const changed = { ...released, ...updatedFields, passedBy: job.passedBy };
  saveJob(context, released, changed);
  schedulePlanning(context);
  return changed;
}
