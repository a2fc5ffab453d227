/**
 * The only place that writes jobs. Each change also updates the job's history, the totals, the worker's reputation, and
 * the row that the contract relies on.
 */
import { type TimerContext, table, value, z } from "../../framework/service.ts";
import { clusterEventTables, recordClusterEvent } from "../events/clusterEvents.ts";
import { onChain } from "../events/handlers.ts";
import { parameterChanges } from "../governance/tables.ts";
import { type Judgement, updateReputation } from "../market/reputation.ts";
import { reputation, workers } from "../market/workers.ts";
import { strategies } from "../scheduler/strategy.ts";
import { nonces } from "../signed.ts";
import { amounts, updateAmounts } from "./amounts.ts";
import { capacity, countUse } from "./capacity.ts";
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
  guardedKey,
  type HistoryEntry,
  historyEntry,
  type Job,
  jobs,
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
  workers,
  reputation,
  nonces,
  ...onChain,
  ...clusterEventTables,
  parameterChanges,
  /** The results' text output, by job. */
  outputs: table(z.string(), guardedKey("outputs")),
  /** The paths of the results' files, by job. They count only for the attempt with this fence. */
  resultNames: table(z.object({ fence: z.int(), names: z.array(z.string()) }), guardedKey("names")),
  /** The output of the last attempt that sent any, by job. @see log.ts */
  logs: table(
    z.object({ fence: z.int().nullable(), attempt: z.int(), length: z.int(), sinceMs: z.number() }),
    guardedKey("logs"),
  ),
  logPages: table(z.string(), guardedKey("log-pages")),
  /** Keyed by job. @see postponed.ts */
  postponed: table(postponement, guardedKey("postponed")),
  /** Keyed by name. */
  schedules: table(schedule, guardedKey("schedules")),
  /** Keyed by job and number, `j7/000001`. */
  history: table(historyEntry, guardedKey("history")),
  totals: value(totals, guardedKey("totals")),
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

/** @param by the address that caused it; null for time @returns null if the event is impossible now */
export function applyEvent(c: JobTables, job: Job, event: Event, by: string | null): Job | null {
  const moment = currentMoment(c);
  if (moment === null) throw new Error(`${job.id} began before any block was confirmed`);
  const changed = nextJobState(job, event, moment);
  if (changed === null) return null;
  if (by !== null && (by === job.worker || event.kind === "claimed")) recordUsage(c, by);
  for (const [address, judgement] of listJudgements(job, changed, event)) {
    const worker = c.workers.get(address);
    if (worker !== undefined) updateReputation(c, worker, judgement);
  }
  if (event.kind === "lost" && job.status === "assigned") recordIgnoredOffer(c, job);
  if (event.kind === "claimed" && job.status === "assigned") recordClaimLatency(c, job);
  if (isFinal(changed)) settle(c, changed);
  const reason = event.kind === "offered" ? event.reason : undefined;
  return writeWithHistory(c, job, changed, { event: event.kind, by, reason });
}

/** A job may begin and end between two heartbeats of its worker. */
function recordUsage(c: JobTables, address: string): void {
  const worker = c.workers.get(address);
  if (worker === undefined) return;
  countUse(c, worker);
  c.workers.set(address, { ...worker, countedMs: c.now });
}

function recordIgnoredOffer({ workers, now }: JobTables, { worker: address }: Job): void {
  const worker = address === null ? undefined : workers.get(address);
  if (worker !== undefined) workers.set(worker.address, { ...worker, passedMs: now });
}

/** A moving average: half of the latency is its former value. */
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

/** Writes a change that has its own row of history. */
export function writeWithHistory(
  c: JobTables,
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
    error: job.lastError,
    ...(reason !== undefined && { reason }),
    atMs: c.now,
  };
  const written = { ...job, events: job.events + 1 };
  c.history.set(`${job.id}/${padDigits(written.events, 6)}`, row);
  c.totals.set(addToTotals(c.totals.get() ?? noTotals, row, written));
  updateAmounts(c, row, written);
  emitClusterEvent(c, row, written);
  saveJob(c, before, written);
  if (before !== null) scheduleFollowUps(c, before, written);
  schedulePlanning(c);
  return written;
}

function emitClusterEvent(c: JobTables, { from, to, event }: HistoryEntry, job: Job): void {
  const { id, creator, worker, reward, result } = job;
  if (event === "created" || event === "funded") {
    recordClusterEvent(c, "JobCreated", { id, creator, reward });
  } else if (from === "open" && isHeld(job)) {
    recordClusterEvent(c, "JobAssigned", { id, worker });
  } else if (to === "submitted") {
    // The job has all of a long result.
    recordClusterEvent(c, "JobCompleted", { id, worker, result: result[0] ?? null });
  }
}

/** So long after an attempt, those who follow its output can still read the end. */
const logRetentionMs = 600_000;

/** Records what later planning rounds have to do because of this change. */
function scheduleFollowUps(c: JobTables, before: Job, job: Job): void {
  if (isHeld(before) && !isHeld(job) && c.logs.has(job.id)) {
    c.lookup.set(`logEnds/${padDigits(Math.ceil(c.now) + logRetentionMs, 15)}/${job.id}`, job.id);
  }
  if (!isFinal(job) && job.status !== "submitted") return;
  for (const [, id] of c.lookup.entries(`followers/${job.id}/`)) c.lookup.set(`review/${id}`, id);
  if (job.kind === null && c.postponed.has(job.id)) c.lookup.set(`review/${job.id}`, job.id);
}

/** Writes a job without a row of history, as for heartbeats. */
export function saveJob(c: JobTables, before: Job | null, job: Job): void {
  const [old, current] = [before === null ? [] : indexKeys(before), indexKeys(job)];
  for (const key of old) if (!current.includes(key)) c.lookup.delete(key);
  for (const key of current) if (!old.includes(key)) c.lookup.set(key, job.id);
  c.jobs.set(job.id, job);
}

/** Applies everything that is due by now, even if the timer has not fired yet. */
export function applyOverdueEvents(c: JobTables, job: Job): Job {
  const moment = currentMoment(c);
  const event = moment === null ? null : findOverdueEvent(job, moment);
  if (moment !== null && event?.kind === "lost" && job.leaseTerm !== c.term) {
    // Without a leader no worker could be heard, so the lease starts again.
    const leased = { ...job, ...newLease(moment) };
    saveJob(c, job, leased);
    return leased;
  }
  const changed = event === null ? null : applyEvent(c, job, event, null);
  return changed === null ? job : applyOverdueEvents(c, changed);
}

/** The keys in `lookup` under which a job is found. */
function indexKeys(job: Job): readonly string[] {
  const nth = padDigits(job.number, 12);
  const had = new Set([...listPastWorkers(job), ...(job.worker === null ? [] : [job.worker])]);
  return [
    ...[`all/${nth}`, `status/${displayStatus(job)}/${nth}`, `creator/${job.creator}/${nth}`],
    ...[...had].map((worker) => `worker/${worker}/${nth}`),
    ...(isHeld(job) ? [`held/${job.worker}/${nth}`] : []),
    ...(isFinal(job) && job.chain?.closedIn === null && !job.chain.isTakenBack
      ? [`unsettled/${nth}`]
      : []),
    ...(job.chain?.isTakenBack && !isFinal(job) ? [`takenBack/${nth}`] : []),
    ...(isPlannable(job) ? [`waiting/${toBucket(job.number)}/${nth}`] : []),
    ...(isFinal(job)
      ? []
      : [`asks/${job.creator}/${nth}`, `ends/${padDigits(job.endsAt, 15)}/${nth}`]),
    ...(job.leaseEndsMs === null ? [] : [`lease/${padDigits(job.leaseEndsMs, 15)}/${nth}`]),
  ];
}

/** Whether the job waits for a worker, and could get one. */
function isPlannable(job: Job): boolean {
  return displayStatus(job) === "open" && job.kind !== null && job.chain?.isTakenBack !== true;
}

/** Two hex digits. Reading starts at a random one, so nobody can hide the others. */
export const toBucket = (number: number) => (number % 256).toString(16).padStart(2, "0");

export function displayStatus({ status, paused }: Job): Job["status"] | "paused" {
  return paused && (status === "open" || status === "preparing" || status === "running")
    ? "paused"
    : status;
}

export const padDigits = (count: number, length: number) => String(count).padStart(length, "0");

type WorkerJudgement = readonly [worker: string, Judgement];

/** Each job ends once, so each worker is paid, and its reputation changed, once for it. */
function listJudgements(job: Job, changed: Job, event: Event): readonly WorkerJudgement[] {
  if (changed.status === "confirmed" || event.kind === "rejected") return judgeResults(changed);
  if (job.worker === null || (job.status !== "preparing" && job.status !== "running")) return [];
  // A creator who names the provider could also ask for work that takes too long, to harm it.
  if (event.kind === "ended" && (job.wasPaused || job.provider !== null)) return [];
  const reasons = { failed: "failed", lost: "abandoned", ended: "timedOut" } as const;
  const reason = reasons[event.kind as keyof typeof reasons];
  return reason === undefined ? [] : [[job.worker, { job: job.id, reason }]];
}

/** All workers with the same result get the same change of reputation, but only one is paid. */
function judgeResults({
  id: job,
  status,
  worker,
  answers,
  ...rest
}: Job): readonly WorkerJudgement[] {
  const result = answers.find((each) => each.worker === worker)?.digest;
  const [same, others] = [
    answers.filter(({ digest }) => digest === result),
    answers.filter(({ digest }) => digest !== result),
  ];
  const rejected = { job, reason: "rejected" } as const;
  if (status !== "confirmed") return same.map((each) => [each.worker, rejected]);
  const confirmed = { job, reason: "confirmed", quality: rest.quality } as const;
  const earned = { token: rest.token ?? zeroAddress, amount: rest.reward };
  return [
    ...same.map(
      ({ worker: by }): WorkerJudgement => [
        by,
        by === worker ? { ...confirmed, earned } : confirmed,
      ],
    ),
    ...others.map((each): WorkerJudgement => [each.worker, rejected]),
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
