/** Offers open jobs to the workers that the scheduler selects, and ends overdue jobs. One timer serves all jobs. */
import type { Rows } from "../../framework/tables.ts";
import { isProven, type Worker } from "../market/workers.ts";
import { explainAssignment, type Options, type Plan, plan } from "../scheduler/plan.ts";
import { isAnyEligible } from "../scheduler/requirements.ts";
import { findStrategy, type WithStrategies } from "../scheduler/strategy.ts";
import type { Worker as Host, Job as Planned } from "../scheduler/types.ts";
import { requireJob } from "./findJob.ts";
import { findWorkerAllowedToRetry, listExhaustedWorkers, listPastWorkers } from "./lifecycle.ts";
import { deleteOldLogs } from "./log.ts";
import { schedulePlanning } from "./planning.ts";
import { reviewPostponedJob } from "./postponed.ts";
import type { Description, Job } from "./schema.ts";
import {
  applyEvent,
  applyOverdueEvents,
  currentMoment,
  type JobTables,
  padDigits,
  remainingLeaseMs,
} from "./tables.ts";

/** The tables that a plan needs, for commands and queries alike. */
export type PlanTables = WithStrategies & {
  readonly jobs: Rows<Job>;
  readonly descriptions: Rows<Description>;
  readonly lookup: Rows<string>;
  readonly workers: Rows<Worker>;
};

/** The maximum interval between planning rounds, because the chain's clock may jump without notice. */
const planningIntervalMsMax = 60_000;
/** The maximum number of overdue jobs that one log entry ends. The next round continues with the rest. */
const overdueMax = 100;
/**
 * How many postponed jobs one log entry checks: `due` for jobs that are due, and `sampled` for a random sample of all
 * postponed jobs.
 */
const reviewedMax = { due: 50, sampled: 10 };
/**
 * Limits a plan to a few milliseconds of work, however many jobs and workers there are. Workers that are left out can
 * still claim jobs themselves.
 */
const plannedMax = { jobs: 100, workers: 200 };
/** The maximum number of rows that are scanned to select the jobs and workers for a plan. */
const scannedRowsMax = 2_000;
/** For this long after ignoring an offer, a worker gets only jobs that no other worker can take. */
const ignoredOfferPenaltyMs = 600_000;
/** The delay before the next batch of jobs is planned. */
const nextBatchMs = 2_000;
/**
 * A job is offered again to a worker that has already tried it only after this delay, multiplied by the number of
 * earlier attempts. Other workers may become available in the meantime.
 */
const backoffPerAttemptMs = 10_000;

/**
 * Ends overdue jobs, and starts postponed ones. Called by the timer.
 *
 * @param dueMs the time for which this round was scheduled
 * @returns false if another round has replaced it
 */
export function runPlanningRound(context: JobTables, dueMs: number): boolean {
  if (context.nextLook.get() !== dueMs) return false;
  context.nextLook.delete();
  const endedCount = endOverdue(context);
  reviewPostponed(context);
  deleteOldLogs(context);
  const isBehind =
    endedCount >= overdueMax || context.lookup.entries("review/").next().done !== true;
  const waitMs = isBehind ? 0 : timeUntilNextDeadlineMs(context);
  if (waitMs !== null) schedulePlanning(context, waitMs);
  return true;
}

/** Offers open jobs to workers. */
export function offerOpenJobs(context: JobTables): void {
  const chosenPlan = planOpenJobs(context, {});
  for (const assignment of chosenPlan.assignments) {
    const { job, worker } = assignment;
    const openJob = requireJob(context, job);
    // An unproven worker gets only one job at a time, so this checks again after each offer.
    const workerRow = context.workers.get(worker);
    if (
      workerRow === undefined ||
      explainUnfit(context, workerRow, openJob, listExhaustedWorkers(openJob)) !== null
    )
      continue;
    applyEvent(
      context,
      openJob,
      { kind: "offered", worker, reason: explainAssignment(chosenPlan, assignment) },
      null,
    );
  }
  const pauses = chosenPlan.waiting.map(({ job }) =>
    remainingBackoffMs(context, requireJob(context, job)),
  );
  if (pauses.some((ms) => ms > 0))
    schedulePlanning(context, Math.min(...pauses.filter((ms) => ms > 0)));
  if (chosenPlan.assignments.length + chosenPlan.waiting.length >= plannedMax.jobs)
    schedulePlanning(context, nextBatchMs);
}

function endOverdue(context: JobTables): number {
  const ids = new Set<string>();
  const moment = currentMoment(context);
  if (moment === null) return 0;
  const indexes = [
    ["lease/", (endsMs: number) => remainingLeaseMs(context, endsMs)],
    ["ends/", (endsAt: number) => endsAt - moment.chainNow],
  ] as const;
  for (const [prefix, timeUntil] of indexes) {
    for (const [key, id] of context.lookup.entries(prefix)) {
      if (timeUntil(parseDueTime(key)) > 0 || ids.size >= overdueMax) break;
      ids.add(id);
    }
  }
  for (const id of ids) applyOverdueEvents(context, requireJob(context, id));
  return ids.size;
}

function reviewPostponed(context: JobTables): void {
  const ids = new Set<string>();
  for (const [key, id] of context.lookup.entries("notBefore/")) {
    if (parseDueTime(key) > context.now || ids.size >= reviewedMax.due) break;
    ids.add(id);
  }
  for (const [, id] of context.lookup.entries("review/")) {
    if (ids.size >= reviewedMax.due) break;
    ids.add(id);
  }
  // Also check a random sample, because the tables that an earlier release stored may lack a job's mark for review.
  for (const id of sampleRows(context.lookup, "postponed/", reviewedMax.sampled, () => true, 200))
    ids.add(id);
  for (const id of ids) reviewPostponedJob(context, requireJob(context, id));
}

/** Returns the time until the next deadline; null if there is none. */
function timeUntilNextDeadlineMs(context: JobTables): number | null {
  const [nextDeadlineKey, leaseKey, notBeforeKey] = ["ends/", "lease/", "notBefore/"].map(
    (prefix) => context.lookup.entries(prefix).next().value?.[0],
  );
  if (nextDeadlineKey === undefined) return null;
  const chainNow = currentMoment(context)?.chainNow ?? 0;
  // Wait only half of the remaining time, because a chain's clock is less regular than a host's.
  const endMs = Math.min(
    ((parseDueTime(nextDeadlineKey) - chainNow) * 1_000) / 2,
    planningIntervalMsMax,
  );
  return Math.min(
    endMs,
    leaseKey ? remainingLeaseMs(context, parseDueTime(leaseKey)) : endMs,
    notBeforeKey ? parseDueTime(notBeforeKey) - context.now : endMs,
  );
}

/** The time in a key such as `ends/000001700000000/…`. */
const parseDueTime = (key: string): number => Number(key.split("/")[1]);

/** Computes a plan for the waiting jobs from the current state. */
export function planOpenJobs(context: JobTables, overrides: Options): Plan {
  const options = { ...overrides, strategy: overrides.strategy ?? findStrategy(context, "jobs") };
  const openJobs = listPlannableJobs(context, (job) => [...listPastWorkers(job), ...job.passedBy]);
  if (openJobs.length === 0) return plan([], [], options);
  const { first = [], last = [] } = Object.groupBy(
    selectWorkers(context, openJobs),
    ({ passedMs }) =>
      passedMs !== null && context.now < passedMs + ignoredOfferPenaltyMs ? "last" : "first",
  );
  const preferredHosts = first.map((worker) => toPlanWorker(context, worker));
  const penalizedHosts = last.map((worker) => toPlanWorker(context, worker));
  const waiting = openJobs.map((job) =>
    allowRetries(context, job, [...preferredHosts, ...penalizedHosts]),
  );
  if (first.length === 0) return plan(penalizedHosts, waiting, options);
  const preferredPlan = plan(preferredHosts, waiting, options);
  const unplacedIds = new Set(preferredPlan.waiting.map(({ job }) => job));
  const fallbackPlan = plan(
    penalizedHosts,
    waiting.filter(({ id }) => unplacedIds.has(id)),
    options,
  );
  const stillUnplacedIds = new Set(fallbackPlan.waiting.map(({ job }) => job));
  return {
    strategy: preferredPlan.strategy,
    assignments: [...preferredPlan.assignments, ...fallbackPlan.assignments],
    waiting: preferredPlan.waiting.filter(({ job }) => stillUnplacedIds.has(job)),
    front: preferredPlan.front,
  };
}

/** If the only eligible workers have already tried the job, allows them again once the backoff is over. */
function allowRetries(context: JobTables, candidateJob: Planned, hosts: readonly Host[]): Planned {
  if (candidateJob.avoid.length === 0 || isAnyEligible(candidateJob, hosts)) return candidateJob;
  const job = requireJob(context, candidateJob.id);
  return remainingBackoffMs(context, job) > 0
    ? candidateJob
    : { ...candidateJob, avoid: listExhaustedWorkers(job) };
}

function remainingBackoffMs(context: JobTables, { id, events, failedBy, passedBy }: Job): number {
  const attemptCount = Math.min(failedBy.length + passedBy.length, 6);
  if (attemptCount === 0) return 0;
  const openedMs = context.history.get(`${id}/${padDigits(events, 6)}`)?.atMs ?? 0;
  return openedMs + attemptCount * backoffPerAttemptMs - context.now;
}

function selectWorkers(context: PlanTables, waiting: readonly Planned[]): readonly Worker[] {
  const sampledWorkers = sampleRows(context.workers, "0x", plannedMax.workers, isFree);
  const namedProviders = waiting.map(({ provider }) =>
    provider === null ? null : context.workers.get(provider),
  );
  const candidates = [
    ...sampledWorkers,
    ...namedProviders.filter((candidate) => candidate != null).filter(isFree),
  ];
  return [...new Map(candidates.map((candidate) => [candidate.address, candidate])).values()];
}

const isFree = ({ active, free }: Worker): boolean => active && free;

/**
 * Selects at most `limit` rows. If there are more, it selects a different random sample each time, so that no rows can
 * starve the rest.
 *
 * @param prefix the prefix of the ids, which must be followed by two hex digits
 * @param scanLimit the maximum number of rows that one scan reads
 */
export function sampleRows<Row>(
  rows: Pick<Rows<Row>, "entries">,
  prefix: string,
  limit: number,
  isWanted: (row: Row) => boolean = () => true,
  scanLimit = scannedRowsMax,
): readonly Row[] {
  const { matches: all, isComplete } = collectMatching(rows.entries(prefix), isWanted, scanLimit);
  if (isComplete) {
    const startIndex = all.length > limit ? Math.floor(Math.random() * all.length) : 0;
    return [...all.slice(startIndex), ...all.slice(0, startIndex)].slice(0, limit);
  }
  const selected: Row[] = [];
  const startIndex = Math.floor(Math.random() * 256);
  for (let nth = 0; nth < 256 && selected.length < limit; nth += 1) {
    const bucket = ((startIndex + nth) % 256).toString(16).padStart(2, "0");
    selected.push(...collectMatching(rows.entries(prefix + bucket), isWanted, scanLimit).matches);
  }
  return selected.slice(0, limit);
}

function collectMatching<Row>(
  entries: Iterable<[string, Row]>,
  isWanted: (row: Row) => boolean,
  scanLimit: number,
) {
  const matches: Row[] = [];
  let scannedCount = 0;
  for (const [, row] of entries) {
    if (isWanted(row)) matches.push(row);
    scannedCount += 1;
    if (scannedCount === scanLimit) return { matches, isComplete: false };
  }
  return { matches, isComplete: true };
}

/**
 * Returns the jobs that are offered to a worker. If no placement strategy is chosen, these are followed by the other
 * jobs that the worker could claim.
 */
export function listAvailableJobs(context: PlanTables, worker: Worker): readonly Job[] {
  const assignedJobs = [...context.lookup.entries(`held/${worker.address}/`)].map(([, id]) =>
    requireJob(context, id),
  );
  const offered = assignedJobs.filter(
    (job) => job.status === "assigned" && isTrustedWith(context, job, worker),
  );
  if (findStrategy(context, "jobs") !== undefined) return offered;
  const { assignments } = plan(
    [toPlanWorker(context, worker)],
    listPlannableJobs(context, listBarredWorkers),
  );
  return [...offered, ...assignments.map(({ job }) => requireJob(context, job))];
}

/**
 * Checks by the scheduler's rules whether the worker could take the job now.
 * @returns the reason why it cannot; null if it can
 */
export function explainUnfit(
  context: PlanTables,
  worker: Worker,
  job: Job,
  avoid = listBarredWorkers(job),
): string | null {
  if (job.paused) return "it is paused";
  if (job.chain?.isTakenBack) return "the chain took back the block that it was funded in";
  const plannedJob = toPlanJob(context, job, avoid);
  if (plannedJob === null) return "its description or its turn is still to come";
  return plan([toPlanWorker(context, worker)], [plannedJob]).waiting[0]?.why ?? null;
}

/** Whether the worker may get the job's secret variables. It can keep them, and anyone can register a worker. */
export function isTrustedWith(
  context: Pick<PlanTables, "descriptions">,
  job: Job,
  worker: Pick<Worker, "verified"> | undefined,
): boolean {
  return worker?.verified === true || !needsVerifiedWorker(context, job);
}

/** A job with a provider goes to no other worker, so its creator has already chosen whom to trust. */
function needsVerifiedWorker(
  { descriptions }: Pick<PlanTables, "descriptions">,
  job: Job,
): boolean {
  return job.provider === null && descriptions.get(job.id)?.env != null;
}

/** Workers that cannot claim the job without an offer. */
function listBarredWorkers(job: Job): readonly string[] {
  return listPastWorkers(job).filter((worker) => worker !== findWorkerAllowedToRetry(job));
}

/** The open jobs. @param avoid returns workers to exclude */
function listPlannableJobs(
  context: PlanTables,
  avoid: (job: Job) => readonly string[],
): readonly Planned[] {
  return sampleRows(context.lookup, "waiting/", plannedMax.jobs).flatMap((id) => {
    const job = requireJob(context, id);
    return toPlanJob(context, job, avoid(job)) ?? [];
  });
}

function toPlanWorker({ jobs, lookup }: PlanTables, candidate: Worker): Host {
  const { address, capabilities, latencyMs, minReward, ...worker } = candidate;
  const { cpu, memoryMb, gpuModel, vramMb, docker, wasm, network } = capabilities;
  const free = { cpu, memoryMb, vramMb };
  for (const [, id] of lookup.entries(`held/${address}/`)) {
    const { requirements } = requireJob({ jobs }, id);
    free.cpu -= requirements?.cpu ?? 0;
    free.memoryMb -= requirements?.memoryMb ?? 0;
    free.vramMb -= requirements?.vramMb ?? 0;
    if (!isProven(candidate)) free.cpu = 0;
  }
  return {
    address,
    verified: worker.verified,
    reputation: worker.reputation,
    docker,
    wasm,
    network,
    gpuModel,
    // The worker may have registered again, with less capacity than it is using.
    free: { cpu: Math.max(0, free.cpu), memoryMb: Math.max(0, free.memoryMb) },
    vramMb: Math.max(0, free.vramMb),
    total: { cpu, memoryMb },
    latencyMs,
    price: Number(minReward),
    group: address,
  };
}

/** Returns null if the job has no description yet, or if its funding was reverted. */
function toPlanJob(context: PlanTables, job: Job, avoid: readonly string[]): Planned | null {
  const { id, kind, requirements, minReputation, priority, provider, startByMs } = job;
  if (kind === null || requirements === null || startByMs === null || job.chain?.isTakenBack)
    return null;
  const { cpu, memoryMb, ...otherRequirements } = requirements;
  return {
    id,
    kind,
    needs: { cpu, memoryMb },
    ...otherRequirements,
    verifiedOnly: requirements.verifiedOnly || needsVerifiedWorker(context, job),
    minReputation,
    priority,
    provider,
    startByMs,
    // Workers' prices are in the chain's native coin, so a reward in another token counts as 0.
    reward: job.token === null ? Number(job.reward) : 0,
    avoid,
  };
}
