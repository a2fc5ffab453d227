/** The calls of a worker that has a job. */
import { isProven } from "../market/workers.ts";
import { findStrategy } from "../scheduler/strategy.ts";
import {
  applyEventOrRefuse,
  findJob,
  type JobCall,
  refuseState,
  requireWorker,
} from "./findJob.ts";
import { isFinal, leaseMs, newLease } from "./lifecycle.ts";
import { explainUnfit, isTrustedWith } from "./placement.ts";
import { agreeOnNames, type Submission } from "./replication.ts";
import type { Job } from "./schema.ts";
import { applyEvent, type JobTables, saveJob } from "./tables.ts";

/** @returns the job with its new fence; calls with an older fence are refused from now on */
export function claim(context: JobTables & JobCall, workerAddress: string): Job {
  const job = findJob(context);
  const { refuse } = context;
  const worker = requireWorker(context, workerAddress);
  if (job.status === "assigned" && job.worker !== workerAddress) {
    refuse(409, "job.taken", { detail: `it is offered to ${job.worker}` });
  }
  // The worker may have lost its verification since the offer.
  if (!isTrustedWith(context, job, worker))
    refuse(409, "job.unfit", { detail: "expected a verified worker, because the job has secrets" });
  const unfitReason = job.status === "open" ? explainUnfit(context, worker, job) : null;
  if (unfitReason !== null)
    refuse(409, "job.unfit", { detail: `expected a worker that fits: ${unfitReason}` });
  const strategy = findStrategy(context, "jobs");
  if (job.status === "open" && job.provider === null && strategy !== undefined) {
    const detail = `jobs are placed by ${strategy} here: expected one that is offered to you, as GET /api/v1/jobs/available lists`;
    refuse(409, "job.notOffered", { detail });
  }
  const event = {
    kind: "claimed",
    worker: workerAddress,
    fence: context.index,
    isProven: isProven(worker),
  } as const;
  return applyEvent(context, job, event, workerAddress) ?? refuseState(context, job);
}

/** Returns the job if this worker holds its latest claim, and otherwise refuses the call. */
export function requireClaim(
  context: JobTables & JobCall,
  workerAddress: string,
  fence: number,
): Job {
  const job = findJob(context);
  if (job.fence === fence && job.worker === workerAddress) return job;
  const detail = `expected the fence of the claim that counts, got ${fence}`;
  return context.refuse(409, "fence.old", { detail, state: job.status });
}

export function submit(
  context: JobTables & JobCall,
  workerAddress: string,
  { fence, result, exitCode, output, names }: Submission & { readonly fence: number },
): Job {
  if (names !== undefined && names.length !== result.length) {
    const detail = `body.names: expected ${result.length}, one for each file of the result, got ${names.length}`;
    context.refuse(400, "request.invalid", { detail });
  }
  const isVerified = context.workers.get(workerAddress)?.verified === true;
  const event = { kind: "completed", result, exitCode, output, names, isVerified } as const;
  const job = applyEventOrRefuse(
    context,
    requireClaim(context, workerAddress, fence),
    event,
    workerAddress,
  );
  if (job.status !== "submitted") return job;
  if (output !== undefined) context.outputs.set(job.id, output);
  if (names !== undefined && agreeOnNames(job))
    context.resultNames.set(job.id, { fence, names: [...names] });
  return job;
}

export type JobHeartbeat = {
  readonly fence: number;
  readonly state?: "preparing" | "running" | undefined;
  readonly progress?: number | undefined;
};

export function heartbeat(
  context: JobTables & JobCall,
  workerAddress: string,
  { fence, state, progress }: JobHeartbeat,
) {
  const claimedJob = requireClaim(context, workerAddress, fence);
  // The job was cancelled, or the worker was too late, and it does not know yet.
  if (isFinal(claimedJob)) return { leaseMs: 0, wanted: "stop" } as const;
  const isStarted = state === "running" && claimedJob.status === "preparing";
  const job = isStarted
    ? applyEventOrRefuse(context, claimedJob, { kind: "started" }, workerAddress)
    : claimedJob;
  if (job.status !== "preparing" && job.status !== "running") return refuseState(context, job);
  saveJob(context, job, {
    ...job,
    ...newLease({ nowMs: context.now, term: context.term }),
    progress: progress ?? job.progress,
  });
  return { leaseMs, wanted: job.paused ? "pause" : "run" } as const;
}
