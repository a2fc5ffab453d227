/**
 * The only place that writes jobs. Each change also updates the job's history, the totals, the worker's reputation, and
 * the row that the contract relies on.
 */
import { type TimerContext, table, value, z } from "../../framework/service.ts";
import { inCluster, noteEvent } from "../events/clusterEvents.ts";
import { onChain } from "../events/handlers.ts";
import { parameterChanges } from "../governance/tables.ts";
import { nonces } from "../signed.ts";
import { type Judgement, judge } from "../workers/reputation.ts";
import { reputation, workers } from "../workers/schema.ts";
import { addUp, amounts } from "./amounts.ts";
import { capacity, countUse } from "./capacity.ts";
import {
  after,
  type Event,
  hadTurn,
  isFinal,
  isHeld,
  leaseFrom,
  leaseMs,
  type Moment,
  overdue,
} from "./lifecycle.ts";
import { nextPlanning, planSoon } from "./planning.ts";
import {
  descriptions,
  type Happening,
  happening,
  type Job,
  jobs,
  kept,
  lookup,
  postponement,
  schedule,
  settlements,
} from "./schema.ts";
import { strategies } from "./strategy.ts";
import { counted, noTotals, totals } from "./totals.ts";

export const books = {
  jobs,
  lookup,
  descriptions,
  settlements,
  workers,
  reputation,
  nonces,
  ...onChain,
  ...inCluster,
  parameterChanges,
  /** The results' text output, by job. */
  outputs: table(z.string(), kept("outputs")),
  /** The paths of the results' files, by job. They count only for the attempt with this fence. */
  resultNames: table(z.object({ fence: z.int(), names: z.array(z.string()) }), kept("names")),
  /** The output of the last attempt that sent any, by job. @see log.ts */
  logs: table(
    z.object({ fence: z.int().nullable(), attempt: z.int(), length: z.int(), sinceMs: z.number() }),
    kept("logs"),
  ),
  logPages: table(z.string(), kept("log-pages")),
  /** Keyed by job. @see postponed.ts */
  postponed: table(postponement, kept("postponed")),
  /** Keyed by name. */
  schedules: table(schedule, kept("schedules")),
  /** Keyed by job and number, `j7/000001`. */
  history: table(happening, kept("history")),
  totals: value(totals, kept("totals")),
  ...amounts,
  capacity,
  nextLook: nextPlanning,
  strategies,
};
export type Books = Omit<TimerContext<typeof books, unknown>, "input">;

const nobody = `0x${"0".repeat(40)}`;

/** null if no block is confirmed yet. */
export function momentOf({
  now,
  term,
  chainTime,
}: Pick<Books, "now" | "term" | "chainTime">): Moment | null {
  const chainNow = chainTime.get()?.timestamp;
  return chainNow === undefined ? null : { nowMs: now, term, chainNow };
}

/** @param by the address that caused it; null for time @returns null if the event is impossible now */
export function happen(c: Books, job: Job, event: Event, by: string | null): Job | null {
  const moment = momentOf(c);
  if (moment === null) throw new Error(`${job.id} began before any block was confirmed`);
  const changed = after(job, event, moment);
  if (changed === null) return null;
  if (by !== null && (by === job.worker || event.kind === "claimed")) noteUse(c, by);
  for (const [address, judgement] of judgementsOf(job, changed, event)) {
    const worker = c.workers.get(address);
    if (worker !== undefined) judge(c, worker, judgement);
  }
  if (event.kind === "lost" && job.status === "assigned") notePassed(c, job);
  if (event.kind === "claimed" && job.status === "assigned") noteTaken(c, job);
  if (isFinal(changed)) settle(c, changed);
  const reason = event.kind === "offered" ? event.reason : undefined;
  return write(c, job, changed, { event: event.kind, by, reason });
}

/** A job may begin and end between two heartbeats of its worker. */
function noteUse(c: Books, address: string): void {
  const worker = c.workers.get(address);
  if (worker === undefined) return;
  countUse(c, worker);
  c.workers.set(address, { ...worker, countedMs: c.now });
}

function notePassed({ workers, now }: Books, { worker: address }: Job): void {
  const worker = address === null ? undefined : workers.get(address);
  if (worker !== undefined) workers.set(worker.address, { ...worker, passedMs: now });
}

/** A moving average: half of the latency is its former value. */
function noteTaken({ workers, now }: Books, { worker: address, leaseEndsMs }: Job): void {
  const worker = address === null ? undefined : workers.get(address);
  if (worker === undefined || leaseEndsMs === null) return;
  const tookMs = Math.max(0, now - (leaseEndsMs - leaseMs));
  const latencyMs = worker.latencyMs === null ? tookMs : (worker.latencyMs + tookMs) / 2;
  workers.set(worker.address, { ...worker, latencyMs });
}

/** Writes a change that has its own row of history. */
export function write(
  c: Books,
  before: Job | null,
  job: Job,
  { event, by, reason }: Pick<Happening, "event" | "by" | "reason">,
): Job {
  const row: Happening = {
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
  c.history.set(`${job.id}/${digits(written.events, 6)}`, row);
  c.totals.set(counted(c.totals.get() ?? noTotals, row, written));
  addUp(c, row, written);
  announce(c, row, written);
  keep(c, before, written);
  if (before !== null) noteAftermath(c, before, written);
  planSoon(c);
  return written;
}

function announce(c: Books, { from, to, event }: Happening, job: Job): void {
  const { id, creator, worker, reward, result } = job;
  if (event === "created" || event === "funded") {
    noteEvent(c, "JobCreated", { id, creator, reward });
  } else if (from === "open" && isHeld(job)) {
    noteEvent(c, "JobAssigned", { id, worker });
  } else if (to === "submitted") {
    // The job has all of a long result.
    noteEvent(c, "JobCompleted", { id, worker, result: result[0] ?? null });
  }
}

/** So long after an attempt, those who follow its output can still read the end. */
const logKeptMs = 600_000;

/** Notes what the next looks have to do because of this change. */
function noteAftermath(c: Books, before: Job, job: Job): void {
  if (isHeld(before) && !isHeld(job) && c.logs.has(job.id)) {
    c.lookup.set(`logEnds/${digits(Math.ceil(c.now) + logKeptMs, 15)}/${job.id}`, job.id);
  }
  if (!isFinal(job) && job.status !== "submitted") return;
  for (const [, id] of c.lookup.entries(`followers/${job.id}/`)) c.lookup.set(`review/${id}`, id);
  if (job.kind === null && c.postponed.has(job.id)) c.lookup.set(`review/${job.id}`, job.id);
}

/** Writes a job without a row of history, as for signs of life. */
export function keep(c: Books, before: Job | null, job: Job): void {
  const [old, current] = [before === null ? [] : placesOf(before), placesOf(job)];
  for (const place of old) if (!current.includes(place)) c.lookup.delete(place);
  for (const place of current) if (!old.includes(place)) c.lookup.set(place, job.id);
  c.jobs.set(job.id, job);
}

/** Applies everything that is due by now, even if the timer has not fired yet. */
export function catchUp(c: Books, job: Job): Job {
  const moment = momentOf(c);
  const event = moment === null ? null : overdue(job, moment);
  if (moment !== null && event?.kind === "lost" && job.leaseTerm !== c.term) {
    // Without a leader no worker could be heard, so the lease starts again.
    const leased = { ...job, ...leaseFrom(moment) };
    keep(c, job, leased);
    return leased;
  }
  const changed = event === null ? null : happen(c, job, event, null);
  return changed === null ? job : catchUp(c, changed);
}

/** The keys in `lookup` under which a job is found. */
function placesOf(job: Job): readonly string[] {
  const nth = digits(job.number, 12);
  const had = new Set([...hadTurn(job), ...(job.worker === null ? [] : [job.worker])]);
  return [
    ...[`all/${nth}`, `status/${shownStatus(job)}/${nth}`, `creator/${job.creator}/${nth}`],
    ...[...had].map((worker) => `worker/${worker}/${nth}`),
    ...(isHeld(job) ? [`held/${job.worker}/${nth}`] : []),
    ...(isFinal(job) && job.chain?.closedIn === null && !job.chain.isTakenBack
      ? [`unsettled/${nth}`]
      : []),
    ...(job.chain?.isTakenBack && !isFinal(job) ? [`takenBack/${nth}`] : []),
    ...(isPlannable(job) ? [`waiting/${bucketOf(job.number)}/${nth}`] : []),
    ...(isFinal(job)
      ? []
      : [`asks/${job.creator}/${nth}`, `ends/${digits(job.endsAt, 15)}/${nth}`]),
    ...(job.leaseEndsMs === null ? [] : [`lease/${digits(job.leaseEndsMs, 15)}/${nth}`]),
  ];
}

/** Whether the job waits for a worker, and could get one. */
function isPlannable(job: Job): boolean {
  return shownStatus(job) === "open" && job.kind !== null && job.chain?.isTakenBack !== true;
}

/** Two hex digits. Reading starts at a random one, so nobody can hide the others. */
export const bucketOf = (number: number) => (number % 256).toString(16).padStart(2, "0");

export function shownStatus({ status, paused }: Job): Job["status"] | "paused" {
  return paused && (status === "open" || status === "preparing" || status === "running")
    ? "paused"
    : status;
}

export const digits = (count: number, length: number) => String(count).padStart(length, "0");

type Judged = readonly [worker: string, Judgement];

/** Each job ends once, so each worker is paid, praised or blamed for it once. */
function judgementsOf(job: Job, changed: Job, event: Event): readonly Judged[] {
  if (changed.status === "confirmed" || event.kind === "rejected") return verdictsOn(changed);
  if (job.worker === null || (job.status !== "preparing" && job.status !== "running")) return [];
  // A creator who names the provider could also ask for work that takes too long, to harm it.
  if (event.kind === "ended" && (job.wasPaused || job.provider !== null)) return [];
  const reasons = { failed: "failed", lost: "abandoned", ended: "timedOut" } as const;
  const reason = reasons[event.kind as keyof typeof reasons];
  return reason === undefined ? [] : [[job.worker, { job: job.id, reason }]];
}

/** All workers with the same result share its praise or blame, but not its pay. */
function verdictsOn({ id: job, status, worker, answers, ...rest }: Job): readonly Judged[] {
  const result = answers.find((each) => each.worker === worker)?.digest;
  const [same, others] = [
    answers.filter(({ digest }) => digest === result),
    answers.filter(({ digest }) => digest !== result),
  ];
  const rejected = { job, reason: "rejected" } as const;
  if (status !== "confirmed") return same.map((each) => [each.worker, rejected]);
  const confirmed = { job, reason: "confirmed", quality: rest.quality } as const;
  const earned = { token: rest.token ?? nobody, amount: rest.reward };
  return [
    ...same.map(
      ({ worker: by }): Judged => [by, by === worker ? { ...confirmed, earned } : confirmed],
    ),
    ...others.map((each): Judged => [each.worker, rejected]),
  ];
}

function settle({ settlements }: Books, { chain, status, worker, isHalved }: Job): void {
  if (chain === null) return;
  const place = `${chain.book}/${chain.id}/${chain.funding}`;
  // The chain reverted the funding, had another job, and then included this one again. The first decision stands.
  if (settlements.has(place)) return;
  if (worker !== null && status === "confirmed") {
    settlements.set(place, { outcome: "confirmed", worker });
  } else if (worker !== null && isHalved) {
    settlements.set(place, { outcome: "halved", worker });
  } else {
    settlements.set(place, { outcome: "refunded" });
  }
}
