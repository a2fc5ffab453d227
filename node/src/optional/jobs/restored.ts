/**
 * Adapts the jobs of a backup to the new cluster.
 *
 * A job book pays only against the proofs of its own cluster, so a cluster with another contract has a new book, which
 * issues the ids `c1`, `c2`… again. Clients compute those ids from the book's numbers. So each funded job of the
 * backup gets the id `j` with its `number`, which no other job can have, and loses its link to the chain. Its outcome
 * is deleted, because on a new chain the new book may have the same address, and would pay for it.
 */
import type { RestoredContext } from "../../framework/service.ts";
import type { WritableRows } from "../../framework/tables.ts";
import {
  addName,
  areTimersLost,
  deleteRows,
  formatNames,
  type Names,
  noNames,
} from "../../services/restored.ts";
import { changeId } from "../market/workers.ts";
import { requireJob } from "./findJob.ts";
import { isFinal, isHeld, toOpenJob } from "./lifecycle.ts";
import { deleteLog } from "./log.ts";
import { schedulePlanning } from "./planning.ts";
import { addToIndex, removeFromIndex } from "./postponed.ts";
import { scheduleTimer } from "./schedules.ts";
import type { HistoryEntry, Job } from "./schema.ts";
import {
  applyEvent,
  indexKeys,
  type jobTables,
  padDigits,
  saveJob,
  writeWithHistory,
} from "./tables.ts";
import { findPostponement } from "./views.ts";

type Context = RestoredContext<typeof jobTables>;

type Progress = {
  /** The next job. Later jobs come first, so that the jobs which they wait for still have their old ids. */
  number: number;
  renamed: Names;
  /** The jobs whose reward is still in an old book. */
  escrowed: Names;
  /** The unfinished jobs with sealed variables. */
  sealed: Names;
};

/** A round ends after it has read about this many characters of JSON. That is up to 50 jobs. */
const roundLengthMax = 50_000;
/** A job is much larger than most rows. */
const leasesPerRoundMax = 50;

export function adaptJobs(context: Context): readonly string[] {
  if (areTimersLost(context.origin) && context.carried === undefined) restartTimers(context);
  return context.origin.isSameContract ? adaptLeases(context) : detachJobs(context);
}

function restartTimers(context: Context): void {
  if (context.nextLook.get() !== undefined) {
    context.nextLook.delete();
    schedulePlanning(context);
  }
  for (const [name, schedule] of context.schedules.entries()) {
    if (schedule.nextMs === null) continue;
    context.schedules.set(name, {
      ...schedule,
      timer: context.at(schedule.nextMs, scheduleTimer, name),
    });
  }
}

function adaptLeases(context: Context): readonly string[] {
  let count = 0;
  for (const [key, id] of context.lookup.entries("lease/", context.carried as string | undefined)) {
    const job = requireJob(context, id);
    if (context.origin.recovery === undefined) resetLeaseTerm(context, job);
    else reopenJob(context, job);
    count += 1;
    if (count < leasesPerRoundMax) continue;
    context.repeat(key);
    break;
  }
  return [];
}

/** Another worker may have got a higher fence since the backup. This does not count against the job or its worker. */
function reopenJob(context: Context, job: Job): void {
  if (isHeld(job)) writeWithHistory(context, job, toOpenJob(job), { event: "released", by: null });
}

/** A lease without a term is renewed once, instead of being lost. */
function resetLeaseTerm(context: Context, job: Job): Job {
  if (!isHeld(job)) return job;
  const changed = { ...job, leaseTerm: null };
  saveJob(context, job, changed);
  return changed;
}

function detachJobs(context: Context): readonly string[] {
  const progress = (context.carried as Progress | undefined) ?? {
    number: context.totals.get()?.jobs ?? 0,
    renamed: noNames,
    escrowed: noNames,
    sealed: noNames,
  };
  if (!deleteRows([context.settlements, context.bookVersions])) {
    context.repeat(progress);
    return [];
  }
  for (let length = 0; progress.number > 0 && length < roundLengthMax; progress.number -= 1) {
    const job = context.jobs.get(context.lookup.get(`all/${padDigits(progress.number, 12)}`) ?? "");
    if (job === undefined) continue;
    length += JSON.stringify(job).length;
    length += detachJob(context, resetLeaseTerm(context, job), progress);
  }
  if (progress.number === 0) return describeLosses(context, progress);
  context.repeat(progress);
  return [];
}

/** Detaches a job from the old book. @returns the length of the further rows that it has read */
function detachJob(context: Context, job: Job, progress: Progress): number {
  const { id, chain } = job;
  const postponement = findPostponement(context, job);
  const newId = `j${job.number}`;
  removeFromIndex(context, job);
  context.postponed.delete(id);
  if (postponement !== null) {
    const after = postponement.after.map((predecessor) => renamePredecessor(context, predecessor));
    const row = { ...postponement, after, funding: null };
    context.postponed.set(newId, row);
    if (row.description !== null && job.status === "open" && chain === null)
      addToIndex(context, job, row);
  }
  let length = JSON.stringify(postponement).length;
  if (chain === null && !isFinal(job)) {
    const description = postponement?.description ?? context.descriptions.get(id);
    if (description?.env) progress.sealed = addName(progress.sealed, id);
    length += JSON.stringify(description ?? null).length;
  }
  if (id === newId) return length;
  progress.renamed = addName(progress.renamed, `${id} is ${newId}`);
  if (chain?.closedIn === null && !chain.isTakenBack)
    progress.escrowed = addName(progress.escrowed, `number ${chain.id} in ${chain.book}`);
  const error = "its reward is in the job book of the cluster that this one was restored from";
  const ended = isFinal(job) ? job : applyEvent(context, job, { kind: "voided", error }, null);
  return length + renameJob(context, ended ?? job, newId);
}

function renamePredecessor(
  { jobs }: Context,
  { id, funding }: { readonly id: string; readonly funding: string | null },
) {
  const job = jobs.get(id);
  const isSameJob = job !== undefined && (job.chain?.funding ?? null) === funding;
  // If the chain had reverted the predecessor, the dependent job must not find a job with the same id.
  return { id: job === undefined ? id : `j${job.number}`, funding: isSameJob ? null : funding };
}

/** @returns the length of the rows that it has moved */
function renameJob(context: Context, job: Job, newId: string): number {
  const { id, chain } = job;
  let length = 0;

  function moveRow<Row>(rows: WritableRows<Row>, from: string, to: string): void {
    const row = rows.get(from);
    if (row === undefined) return;
    rows.set(to, row);
    rows.delete(from);
    length += JSON.stringify(row).length;
  }

  moveRow(context.descriptions, id, newId);
  moveRow(context.outputs, id, newId);
  moveRow(context.resultNames, id, newId);
  deleteLog(context, id);
  for (const [key, row] of [...context.history.entries(`${id}/`)]) {
    moveRow(context.history, key, `${newId}${key.slice(id.length)}`);
    for (const worker of listRatedWorkers(job, row))
      renameInReputation(context, worker, row.atMs, { id, newId });
  }
  for (const key of indexKeys(job)) context.lookup.delete(key);
  context.jobs.delete(id);
  const former = chain && { id, book: chain.book, closedIn: chain.closedIn };
  saveJob(context, null, { ...job, id: newId, chain: null, ...(former && { former }) });
  return length;
}

/** The workers whose reputation may have changed together with this row of the job's history. */
function listRatedWorkers({ answers }: Job, { from, to, worker }: HistoryEntry): Set<string> {
  const hasEnded = isFinal({ status: to });
  if (worker === null || from === "assigned" || !(hasEnded || to === "open")) return new Set();
  return new Set([worker, ...(hasEnded ? answers.map((answer) => answer.worker) : [])]);
}

/** A worker's history is ordered by time, so the changes at `atMs` are found by bisection. */
function renameInReputation(
  { workers, reputation }: Context,
  worker: string,
  atMs: number,
  { id, newId }: { readonly id: string; readonly newId: string },
): void {
  let [low, high] = [1, workers.get(worker)?.changes ?? 0];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if ((reputation.get(changeId(worker, middle))?.atMs ?? 0) < atMs) low = middle + 1;
    else high = middle;
  }
  for (let nth = low; ; nth += 1) {
    const change = reputation.get(changeId(worker, nth));
    if (change?.atMs !== atMs) return;
    if (change.job === id) reputation.set(changeId(worker, nth), { ...change, job: newId });
  }
}

function describeLosses(context: Context, { renamed, escrowed, sealed }: Progress): string[] {
  const sealedSchedules = [...context.schedules.entries()]
    .flatMap(([name, { job }]) => (job.env === null ? [] : [name]))
    .reduce(addName, noNames);
  const notes = [
    renamed.count > 0 &&
      `Jobs of the old job book have other ids, because the new book counts from c1 again: ${formatNames(renamed)}. Each shows its old id under \`former\`.`,
    escrowed.count > 0 &&
      `The rewards of these jobs stay in the old job book: ${formatNames(escrowed)}. The unfinished ones are cancelled here. Only the old cluster can settle them, with \`dstack-cluster job settle\`. Without it, anybody can refund a creator by calling the book's expire(number), 30 days after the job's deadline and review period.`,
    sealed.count > 0 &&
      `The variables of these jobs were sealed for the old cluster, so workers cannot get them: ${formatNames(sealed)}. Cancel the jobs, and post them again.`,
    sealedSchedules.count > 0 &&
      `The variables of these schedules were sealed for the old cluster, so their jobs fail: ${formatNames(sealedSchedules)}. Create the schedules again, with the same names.`,
  ];
  return notes.filter((note) => note !== false);
}
