/**
 * The only place that writes jobs. Each change also updates the job's history, the totals, the worker's reputation, and
 * the row that the contract relies on.
 */
import { type TimerContext, table, value, z } from "../../framework/service.ts";
import { clusterEventTables, recordClusterEvent } from "../../services/events/clusterEvents.ts";
import { onChain } from "../../services/events/handlers.ts";
import { nonces } from "../../services/signed.ts";
import { parameterChanges } from "../governance/tables.ts";
import { type ReputationEvent, updateReputation } from "../market/reputation.ts";
import { reputation, workers } from "../market/workers.ts";
import { strategies } from "../scheduler/strategy.ts";
import { amounts, updateAmounts } from "./amounts.ts";
import { capacity, recordCapacityUsage } from "./capacity.ts";
import {
  type Event,
  findOverdueEvent,
  isFinal,
  isHeld,
  leaseMs,
  listPastWorkers,
  type Moment,
  newLease,
  nextJobState,
} from "./lifecycle.ts";
import { nextPlanning, schedulePlanning } from "./planning.ts";
import {
  descriptions,
  type HistoryEntry,
  historyEntry,
  type Job,
  jobs,
  jobsKey,
  lookup,
  postponement,
  schedule,
  settlements,
} from "./schema.ts";
import { addToTotals, noTotals, totals } from "./totals.ts";

export const jobTables = {
  jobs,
  lookup,
  descriptions,
  settlements,
  /** Keyed by job book and member: the version that the member has reported. @see bookVersion.ts */
  bookVersions: table(z.int(), jobsKey("book-versions")),
  workers,
  reputation,
  nonces,
  ...onChain,
  ...clusterEventTables,
  parameterChanges,
  /** The results' text output, by job. */
  outputs: table(z.string(), jobsKey("outputs")),
  /** The paths of each job's result files. They are valid only for the attempt with this fencing token. */
  resultNames: table(z.object({ fence: z.int(), names: z.array(z.string()) }), jobsKey("names")),
  /** The output of the last attempt that sent any, by job. @see log.ts */
  logs: table(
    z.object({ fence: z.int().nullable(), attempt: z.int(), length: z.int(), sinceMs: z.number() }),
    jobsKey("logs"),
  ),
  logPages: table(z.string(), jobsKey("log-pages")),
  /** Keyed by job. @see postponed.ts */
  postponed: table(postponement, jobsKey("postponed")),
  /** Keyed by name. */
  schedules: table(schedule, jobsKey("schedules")),
  /** Keyed by job and number, `j7/000001`. */
  history: table(historyEntry, jobsKey("history")),
  totals: value(totals, jobsKey("totals")),
  ...amounts,
  capacity,
  nextLook: nextPlanning,
  strategies,
};
export type JobTables = Omit<TimerContext<typeof jobTables, unknown>, "input">;

const zeroAddress = `0x${"0".repeat(40)}`;

/** null if no block is confirmed yet. */
export function currentMoment({
  now,
  term,
  chainTime,
}: Pick<JobTables, "now" | "term" | "chainTime">): Moment | null {
  const chainNow = chainTime.get()?.timestamp;
  return chainNow === undefined ? null : { nowMs: now, term, chainNow };
}

/**
 * @param actor the address that caused the event; null for a timeout
 * @returns null if the event is not allowed in the job's current state
 */
export function applyEvent(
  context: JobTables,
  job: Job,
  event: Event,
  actor: string | null,
): Job | null {
  const moment = currentMoment(context);
  if (moment === null) throw new Error(`${job.id} began before any block was confirmed`);
  const next = nextJobState(job, event, moment);
  if (next === null) return null;
  const isHalved =
    next.isHalved && (next.chain === null || canSplitRewards(context, next.chain.book));
  const changed = { ...next, isHalved };
  if (actor !== null && (actor === job.worker || event.kind === "claimed"))
    recordUsage(context, actor);
  for (const [address, reputationEvent] of listReputationEvents(job, changed, event)) {
    const worker = context.workers.get(address);
    if (worker !== undefined) updateReputation(context, worker, reputationEvent);
  }
  if (event.kind === "lost" && job.status === "assigned") recordIgnoredOffer(context, job);
  if (event.kind === "claimed" && job.status === "assigned") recordClaimLatency(context, job);
  if (isFinal(changed) && event.kind !== "voided") settle(context, changed);
  const reason = event.kind === "offered" ? event.reason : undefined;
  return writeWithHistory(context, job, changed, { event: event.kind, by: actor, reason });
}

/** True unless a majority of the members has reported that the job book has version 1. */
function canSplitRewards({ bookVersions, cluster: { members } }: JobTables, book: string): boolean {
  const reporters = members.filter((member) => bookVersions.get(`${book}/${member}`) === 1);
  return reporters.length <= members.length / 2;
}

/** Records the worker's capacity usage now, because a job may start and end between two of its heartbeats. */
function recordUsage(context: JobTables, address: string): void {
  const worker = context.workers.get(address);
  if (worker === undefined) return;
  recordCapacityUsage(context, worker);
  context.workers.set(address, { ...worker, countedMs: context.now });
}

function recordIgnoredOffer({ workers, now }: JobTables, { worker: address }: Job): void {
  const worker = address === null ? undefined : workers.get(address);
  if (worker !== undefined) workers.set(worker.address, { ...worker, passedMs: now });
}

/** Updates an exponential moving average, in which the previous value has half the weight. */
function recordClaimLatency(
  { workers, now }: JobTables,
  { worker: address, leaseEndsMs }: Job,
): void {
  const worker = address === null ? undefined : workers.get(address);
  if (worker === undefined || leaseEndsMs === null) return;
  const tookMs = Math.max(0, now - (leaseEndsMs - leaseMs));
  const latencyMs = worker.latencyMs === null ? tookMs : (worker.latencyMs + tookMs) / 2;
  workers.set(worker.address, { ...worker, latencyMs });
}

/**
 * Anyone can claim and return a job again and again. So its history keeps only the first and the last rows, and errors
 * are shortened after the first rows.
 */
export const historyKept = { firstRows: 20, lastRows: 100, errorLength: 200 };

/** Writes a job, and appends a row to its history. */
export function writeWithHistory(
  context: JobTables,
  before: Job | null,
  job: Job,
  { event, by, reason }: Pick<HistoryEntry, "event" | "by" | "reason">,
): Job {
  const row: HistoryEntry = {
    from: before?.status ?? null,
    to: job.status,
    event,
    by,
    // The worker that had the job when this happened.
    worker: before?.worker ?? job.worker,
    attempt: job.attempt,
    error:
      job.events < historyKept.firstRows
        ? job.lastError
        : (job.lastError?.slice(0, historyKept.errorLength).toWellFormed() ?? null),
    ...(reason !== undefined && { reason }),
    atMs: context.now,
  };
  const written = { ...job, events: job.events + 1 };
  context.history.set(`${job.id}/${padDigits(written.events, 6)}`, row);
  const dropped = written.events - historyKept.lastRows;
  if (dropped > historyKept.firstRows) context.history.delete(`${job.id}/${padDigits(dropped, 6)}`);
  context.totals.set(addToTotals(context.totals.get() ?? noTotals, row, written));
  updateAmounts(context, row, written);
  emitClusterEvent(context, row, written);
  saveJob(context, before, written);
  if (before !== null) scheduleFollowUps(context, before, written);
  schedulePlanning(context);
  return written;
}

function emitClusterEvent(context: JobTables, { from, to, event }: HistoryEntry, job: Job): void {
  const { id, creator, worker, reward, result } = job;
  if (event === "created" || event === "funded") {
    recordClusterEvent(context, "JobCreated", { id, creator, reward });
  } else if (from === "open" && isHeld(job)) {
    recordClusterEvent(context, "JobAssigned", { id, worker });
  } else if (to === "submitted") {
    // The event lists only the first file. The job itself has the complete result.
    recordClusterEvent(context, "JobCompleted", { id, worker, result: result[0] ?? null });
  }
}

/** How long an attempt's output stays readable after the attempt has ended. */
const logRetentionMs = 600_000;

/** Records what later planning rounds have to do because of this change. */
function scheduleFollowUps(context: JobTables, before: Job, job: Job): void {
  if (isHeld(before) && !isHeld(job) && context.logs.has(job.id)) {
    context.lookup.set(
      `logEnds/${padDigits(Math.ceil(context.now) + logRetentionMs, 15)}/${job.id}`,
      job.id,
    );
  }
  if (!isFinal(job) && job.status !== "submitted") return;
  for (const [, id] of context.lookup.entries(`followers/${job.id}/`))
    context.lookup.set(`review/${id}`, id);
  if (job.kind === null && context.postponed.has(job.id))
    context.lookup.set(`review/${job.id}`, job.id);
}

/** Writes a job without a row of history, as for heartbeats. */
export function saveJob(context: JobTables, before: Job | null, job: Job): void {
  const [oldKeys, newKeys] = [before === null ? [] : indexKeys(before), indexKeys(job)];
  for (const key of oldKeys) if (!newKeys.includes(key)) context.lookup.delete(key);
  for (const key of newKeys) if (!oldKeys.includes(key)) context.lookup.set(key, job.id);
  context.jobs.set(job.id, job);
}

/** A lease lasts beyond its `leaseEndsMs` by the time in which the worker could not renew it. */
export function remainingLeaseMs({ servedMsSince }: JobTables, leaseEndsMs: number): number {
  return leaseMs - servedMsSince(leaseEndsMs - leaseMs);
}

/** Applies everything that is due by now, even if the timer has not fired yet. */
export function applyOverdueEvents(context: JobTables, job: Job): Job {
  const moment = currentMoment(context);
  const event = moment === null ? null : findOverdueEvent(job, moment);
  if (event?.kind === "lost" && remainingLeaseMs(context, job.leaseEndsMs ?? 0) > 0) return job;
  if (moment !== null && event?.kind === "lost" && job.leaseTerm === null) {
    // The job comes from a backup. Its worker could not send heartbeats before the restore, so restart the lease.
    const leased = { ...job, ...newLease(moment) };
    saveJob(context, job, leased);
    return leased;
  }
  const changed = event === null ? null : applyEvent(context, job, event, null);
  return changed === null ? job : applyOverdueEvents(context, changed);
}

/**
 * The keys in `lookup` under which a job is found. `held/` lists the jobs that a worker was offered or has claimed,
 * `asks/` lists a creator's unfinished jobs, and `takenBack/` lists unfinished jobs whose funding the chain reverted.
 */
export function indexKeys(job: Job): readonly string[] {
  const paddedNumber = padDigits(job.number, 12);
  const involvedWorkers = new Set([
    ...listPastWorkers(job),
    ...(job.worker === null ? [] : [job.worker]),
  ]);
  return [
    ...[
      `all/${paddedNumber}`,
      `status/${displayStatus(job)}/${paddedNumber}`,
      `creator/${job.creator}/${paddedNumber}`,
    ],
    ...[...involvedWorkers].map((worker) => `worker/${worker}/${paddedNumber}`),
    ...(isHeld(job) ? [`held/${job.worker}/${paddedNumber}`] : []),
    ...(isFinal(job) && job.chain?.closedIn === null && !job.chain.isTakenBack
      ? [`unsettled/${paddedNumber}`]
      : []),
    ...(job.chain?.isTakenBack && !isFinal(job) ? [`takenBack/${paddedNumber}`] : []),
    ...(isPlannable(job) ? [`waiting/${toBucket(job.number)}/${paddedNumber}`] : []),
    ...(isFinal(job)
      ? []
      : [
          `asks/${job.creator}/${paddedNumber}`,
          `ends/${padDigits(job.endsAt, 15)}/${paddedNumber}`,
        ]),
    ...(job.leaseEndsMs === null
      ? []
      : [`lease/${padDigits(job.leaseEndsMs, 15)}/${paddedNumber}`]),
  ];
}

/** Whether the job waits for a worker, and could get one. */
function isPlannable(job: Job): boolean {
  return displayStatus(job) === "open" && job.kind !== null && job.chain?.isTakenBack !== true;
}

/**
 * Maps a job number to one of 256 buckets, as two hex digits. Scans start at a random bucket, so that no set of jobs
 * can starve the rest.
 */
export const toBucket = (number: number) => (number % 256).toString(16).padStart(2, "0");

export function displayStatus({ status, paused }: Job): Job["status"] | "paused" {
  return paused && (status === "open" || status === "preparing" || status === "running")
    ? "paused"
    : status;
}

export const padDigits = (count: number, length: number) => String(count).padStart(length, "0");

type WorkerReputationEvent = readonly [worker: string, ReputationEvent];

/**
 * Lists the reputation changes for an event. A job ends only once, so a worker's payment and reputation change for its
 * result are also applied only once.
 */
function listReputationEvents(
  job: Job,
  changed: Job,
  event: Event,
): readonly WorkerReputationEvent[] {
  if (changed.status === "confirmed" || event.kind === "rejected")
    return listResultReputationEvents(changed);
  if (job.worker === null || (job.status !== "preparing" && job.status !== "running")) return [];
  // No penalty for the timeout, because a creator could harm a worker by naming it as provider for work that takes too
  // long.
  if (event.kind === "ended" && (job.wasPaused || job.provider !== null)) return [];
  const reasons = { failed: "failed", lost: "abandoned", ended: "timedOut" } as const;
  const reason = reasons[event.kind as keyof typeof reasons];
  return reason === undefined ? [] : [[job.worker, { job: job.id, reason }]];
}

/** All workers with the same result get the same change of reputation, but only one is paid. */
function listResultReputationEvents({
  id: job,
  status,
  worker,
  answers,
  ...rest
}: Job): readonly WorkerReputationEvent[] {
  const result = answers.find((answer) => answer.worker === worker)?.digest;
  const [agreeing, dissenting] = [
    answers.filter(({ digest }) => digest === result),
    answers.filter(({ digest }) => digest !== result),
  ];
  const rejected = { job, reason: "rejected" } as const;
  if (status !== "confirmed") return agreeing.map((answer) => [answer.worker, rejected]);
  const confirmed = { job, reason: "confirmed", quality: rest.quality } as const;
  const earned = { token: rest.token ?? zeroAddress, amount: rest.reward };
  return [
    ...agreeing.map(
      ({ worker: address }): WorkerReputationEvent => [
        address,
        address === worker ? { ...confirmed, earned } : confirmed,
      ],
    ),
    ...dissenting.map((answer): WorkerReputationEvent => [answer.worker, rejected]),
  ];
}

function settle({ settlements }: JobTables, { chain, status, worker, isHalved }: Job): void {
  if (chain === null) return;
  const key = `${chain.book}/${chain.id}/${chain.funding}`;
  // The chain reverted the funding, had another job, and then included this one again. The first decision stands.
  if (settlements.has(key)) return;
  if (worker !== null && status === "confirmed") {
    settlements.set(key, { outcome: "confirmed", worker });
  } else if (worker !== null && isHalved) {
    settlements.set(key, { outcome: "halved", worker });
  } else {
    settlements.set(key, { outcome: "refunded" });
  }
}
