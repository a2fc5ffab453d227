/** Offers open jobs to workers by the plan, and ends overdue jobs. One timer serves all jobs. */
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
import type { Job } from "./schema.ts";
import {
  applyEvent,
  applyOverdueEvents,
  currentMoment,
  type JobTables,
  padDigits,
} from "./tables.ts";

/** The tables that a plan needs, for commands and queries alike. */
export type PlanTables = WithStrategies & {
  readonly jobs: Rows<Job>;
  readonly lookup: Rows<string>;
  readonly workers: Rows<Worker>;
};

/** Longest pause between planning rounds, because the chain's clock may jump without notice. */
const planningIntervalMsMax = 60_000;
/** Jobs ended in one log entry. The next round continues with the rest. */
const overdueMax = 100;
/** Postponed jobs reviewed in one log entry: those that are due, and a sample of the others. */
const reviewedMax = { due: 50, others: 10 };
/** Bounds a plan to some milliseconds of work, however many jobs and workers there are. Workers may also claim jobs. */
const plannedMax = { jobs: 100, workers: 200 };
/** The rows from which they are selected. */
const scannedRowsMax = 2_000;
/** For so long after ignoring an offer, a worker only gets jobs that nobody else can take. */
const ignoredOfferPenaltyMs = 600_000;
/** Pause before the next jobs have their turn. */
const nextBatchMs = 2_000;
/** A job goes back to a worker that had its turn after this time for each turn so far. Others may come meanwhile. */
const retryPausePerTurnMs = 10_000;

/**
 * Ends overdue jobs, and starts postponed ones. Called by the timer.
 *
 * @param dueMs the time for which this round was scheduled
 * @returns false if another round has replaced it
 */
export function runPlanningRound(c: JobTables, dueMs: number): boolean {
  if (c.nextLook.get() !== dueMs) return false;
  c.nextLook.delete();
  const ended = endOverdue(c);
  reviewPostponed(c);
  deleteOldLogs(c);
  const isBehind = ended >= overdueMax || c.lookup.entries("review/").next().done !== true;
  const waitMs = isBehind ? 0 : untilNextMs(c);
  if (waitMs !== null) schedulePlanning(c, waitMs);
  return true;
}

/** Offers open jobs to workers. */
export function offerOpenJobs(c: JobTables): void {
  const chosen = planOpenJobs(c, {});
  for (const assignment of chosen.assignments) {
    const { job, worker } = assignment;
    const open = requireJob(c, job);
    // An unproven worker gets only one job at a time, so this checks again after each offer.
    const known = c.workers.get(worker);
    if (known === undefined || explainUnfit(c, known, open, listExhaustedWorkers(open)) !== null)
      continue;
    applyEvent(
      c,
      open,
      { kind: "offered", worker, reason: explainAssignment(chosen, assignment) },
      null,
    );
  }
  const pauses = chosen.waiting.map(({ job }) => pauseLeftMs(c, requireJob(c, job)));
  if (pauses.some((ms) => ms > 0)) schedulePlanning(c, Math.min(...pauses.filter((ms) => ms > 0)));
  if (chosen.assignments.length + chosen.waiting.length >= plannedMax.jobs)
    schedulePlanning(c, nextBatchMs);
}

function endOverdue(c: JobTables): number {
  const ids = new Set<string>();
  const moment = currentMoment(c);
  if (moment === null) return 0;
  const { nowMs, chainNow } = moment;
  const clocks = [
    [c.lookup.entries("lease/"), nowMs],
    [c.lookup.entries("ends/"), chainNow],
  ] as const;
  for (const [entries, time] of clocks) {
    for (const [key, id] of entries) {
      if (parseDueTime(key) > time || ids.size >= overdueMax) break;
      ids.add(id);
    }
  }
  for (const id of ids) applyOverdueEvents(c, requireJob(c, id));
  return ids.size;
}

function reviewPostponed(c: JobTables): void {
  const ids = new Set<string>();
  for (const [key, id] of c.lookup.entries("notBefore/")) {
    if (parseDueTime(key) > c.now || ids.size >= reviewedMax.due) break;
    ids.add(id);
  }
  for (const [, id] of c.lookup.entries("review/")) {
    if (ids.size >= reviewedMax.due) break;
    ids.add(id);
  }
  // A leader of an earlier release ends a job without a note for its followers.
  for (const id of sampleRows(c.lookup, "postponed/", reviewedMax.others, () => true, 200))
    ids.add(id);
  for (const id of ids) reviewPostponedJob(c, requireJob(c, id));
}

/** null if nothing will become due. */
function untilNextMs(c: JobTables): number | null {
  const [end, ...byHost] = ["ends/", "lease/", "notBefore/"].map(
    (prefix) => c.lookup.entries(prefix).next().value?.[0],
  );
  if (end === undefined) return null;
  const chainNow = currentMoment(c)?.chainNow ?? 0;
  // Half of the remaining time, because a chain's clock is less regular than a host's.
  const endMs = Math.min(((parseDueTime(end) - chainNow) * 1_000) / 2, planningIntervalMsMax);
  return Math.min(endMs, ...byHost.map((key) => (key ? parseDueTime(key) - c.now : endMs)));
}

/** The time in a key such as `ends/000001700000000/…`. */
const parseDueTime = (key: string): number => Number(key.split("/")[1]);

/** The plan for all waiting jobs, as things are now. */
export function planOpenJobs(c: JobTables, overrides: Options): Plan {
  const options = { ...overrides, strategy: overrides.strategy ?? findStrategy(c, "jobs") };
  const open = listPlannableJobs(c, (job) => [...listPastWorkers(job), ...job.passedBy]);
  if (open.length === 0) return plan([], [], options);
  const { first = [], last = [] } = Object.groupBy(selectWorkers(c, open), ({ passedMs }) =>
    passedMs !== null && c.now < passedMs + ignoredOfferPenaltyMs ? "last" : "first",
  );
  const firstHosts = first.map((worker) => toPlanWorker(c, worker));
  const lastHosts = last.map((worker) => toPlanWorker(c, worker));
  const waiting = open.map((job) => withSecondTurns(c, job, [...firstHosts, ...lastHosts]));
  if (first.length === 0) return plan(lastHosts, waiting, options);
  const before = plan(firstHosts, waiting, options);
  const left = new Set(before.waiting.map(({ job }) => job));
  const after = plan(
    lastHosts,
    waiting.filter(({ id }) => left.has(id)),
    options,
  );
  const isLeft = new Set(after.waiting.map(({ job }) => job));
  return {
    strategy: before.strategy,
    assignments: [...before.assignments, ...after.assignments],
    waiting: before.waiting.filter(({ job }) => isLeft.has(job)),
    front: before.front,
  };
}

/** If only workers that had their turn can do the job, it goes back to them after a pause. */
function withSecondTurns(c: JobTables, candidateJob: Planned, hosts: readonly Host[]): Planned {
  if (candidateJob.avoid.length === 0 || isAnyEligible(candidateJob, hosts)) return candidateJob;
  const job = requireJob(c, candidateJob.id);
  return pauseLeftMs(c, job) > 0
    ? candidateJob
    : { ...candidateJob, avoid: listExhaustedWorkers(job) };
}

function pauseLeftMs(c: JobTables, { id, events, failedBy, passedBy }: Job): number {
  const turns = Math.min(failedBy.length + passedBy.length, 6);
  if (turns === 0) return 0;
  const openedMs = c.history.get(`${id}/${padDigits(events, 6)}`)?.atMs ?? 0;
  return openedMs + turns * retryPausePerTurnMs - c.now;
}

function selectWorkers(c: PlanTables, waiting: readonly Planned[]): readonly Worker[] {
  const some = sampleRows(c.workers, "0x", plannedMax.workers, isFree);
  const named = waiting.map(({ provider }) => (provider === null ? null : c.workers.get(provider)));
  const all = [...some, ...named.filter((candidate) => candidate != null).filter(isFree)];
  return [...new Map(all.map((candidate) => [candidate.address, candidate])).values()];
}

const isFree = ({ active, free }: Worker): boolean => active && free;

/**
 * Selects at most `limit` rows. If there are more, it selects others each time, so that nobody can block the rest.
 *
 * @param prefix the start of ids that continue with two hex digits
 * @param seen how many rows are read to find out how many there are
 */
export function sampleRows<Row>(
  rows: Pick<Rows<Row>, "entries">,
  prefix: string,
  limit: number,
  isWanted: (row: Row) => boolean = () => true,
  seen = scannedRowsMax,
): readonly Row[] {
  const { found: all, isWhole } = collectMatching(rows.entries(prefix), isWanted, seen);
  if (isWhole) {
    const first = all.length > limit ? Math.floor(Math.random() * all.length) : 0;
    return [...all.slice(first), ...all.slice(0, first)].slice(0, limit);
  }
  const found: Row[] = [];
  const first = Math.floor(Math.random() * 256);
  for (let nth = 0; nth < 256 && found.length < limit; nth += 1) {
    const bucket = ((first + nth) % 256).toString(16).padStart(2, "0");
    found.push(...collectMatching(rows.entries(prefix + bucket), isWanted, seen).found);
  }
  return found.slice(0, limit);
}

function collectMatching<Row>(
  entries: Iterable<[string, Row]>,
  isWanted: (row: Row) => boolean,
  scanLimit: number,
) {
  const found: Row[] = [];
  let seen = 0;
  for (const [, row] of entries) {
    if (isWanted(row)) found.push(row);
    seen += 1;
    if (seen === scanLimit) return { found, isWhole: false };
  }
  return { found, isWhole: true };
}

/** The jobs that are offered to a worker, followed by others that it could claim if no strategy is chosen. */
export function listAvailableJobs(c: PlanTables, worker: Worker): readonly Job[] {
  const held = [...c.lookup.entries(`held/${worker.address}/`)].map(([, id]) => requireJob(c, id));
  const offered = held.filter(({ status }) => status === "assigned");
  if (findStrategy(c, "jobs") !== undefined) return offered;
  const { assignments } = plan([toPlanWorker(c, worker)], listPlannableJobs(c, listBarredWorkers));
  return [...offered, ...assignments.map(({ job }) => requireJob(c, job))];
}

/** Checks by the plan's rules whether the worker could have the job now. @returns why not; null if it could */
export function explainUnfit(
  c: PlanTables,
  worker: Worker,
  job: Job,
  avoid = listBarredWorkers(job),
): string | null {
  if (job.paused) return "it is paused";
  if (job.chain?.isTakenBack) return "the chain took back the block that it was funded in";
  const planOpenJobs = toPlanJob(job, avoid);
  if (planOpenJobs === null) return "its description or its turn is still to come";
  return plan([toPlanWorker(c, worker)], [planOpenJobs]).waiting[0]?.why ?? null;
}

/** Workers that cannot claim the job without an offer. */
function listBarredWorkers(job: Job): readonly string[] {
  return listPastWorkers(job).filter((worker) => worker !== findWorkerAllowedToRetry(job));
}

/** The open jobs. @param avoid returns workers to exclude */
function listPlannableJobs(
  c: PlanTables,
  avoid: (job: Job) => readonly string[],
): readonly Planned[] {
  return sampleRows(c.lookup, "waiting/", plannedMax.jobs).flatMap((id) => {
    const job = requireJob(c, id);
    return toPlanJob(job, avoid(job)) ?? [];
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

/** null if there is no description yet, or no reward any more. */
function toPlanJob(job: Job, avoid: readonly string[]): Planned | null {
  const { id, kind, requirements, minReputation, priority, provider, startByMs } = job;
  if (kind === null || requirements === null || startByMs === null || job.chain?.isTakenBack)
    return null;
  const { cpu, memoryMb, ...others } = requirements;
  return {
    id,
    kind,
    needs: { cpu, memoryMb },
    ...others,
    minReputation,
    priority,
    provider,
    startByMs,
    // Prices are in the chain's own coin.
    reward: job.token === null ? Number(job.reward) : 0,
    avoid,
  };
}
