/** Jobs as clients see them. */
import { alsoNamed } from "../../framework/alias.ts";
import { type QueryContext, z } from "../../framework/service.ts";
import { address } from "../../services/signed.ts";
import type { Steps } from "../../store/steps.ts";
import { requireJob } from "./findJob.ts";
import { isFinal } from "./lifecycle.ts";
import { type Job, type Postponement, status } from "./schema.ts";
import { displayStatus, type jobTables } from "./tables.ts";

type Tables = QueryContext<typeof jobTables, unknown, unknown>;
type JobViewTables = Pick<Tables, "jobs" | "lookup" | "descriptions" | "postponed" | "resultNames">;

/** Leaves out submitted results until enough workers agree. */
export function toJobView(tables: JobViewTables, job: Job) {
  const postponement = findPostponement(tables, job);
  const postponedDescription = postponement?.description ?? null;
  const description = tables.descriptions.get(job.id) ??
    postponedDescription ?? { inputs: [] as string[] };
  const { inputCid } = job.chain ?? {};
  const isMissing =
    inputCid !== undefined && inputCid !== "" && !description.inputs.includes(inputCid);
  const inputs = isMissing ? [inputCid, ...description.inputs] : description.inputs;
  const { answers, ...publicFields } = job;
  const submittedBy = answers.map(({ worker }) => worker);
  return {
    ...description,
    ...publicFields,
    kind: job.kind ?? postponedDescription?.kind ?? null,
    requirements: job.requirements ?? postponedDescription?.requirements ?? null,
    ...(postponement !== null && toTimingView(job, postponement)),
    inputs,
    submittedBy,
    status: displayStatus(job),
    /** The path of each file of `result`; null if the worker named none. */
    resultNames: findResultNames(tables, job),
  };
}

function toTimingView(job: Job, postponement: Postponement) {
  const { description, afterState, notBefore, namedInputs } = postponement;
  const after = postponement.after.map(({ id }) => id);
  const isPostponed = description !== null && !isFinal(job);
  return { after, afterState, notBefore, namedInputs, isPostponed };
}

/** Returns the job's postponement; null if the job was never postponed. */
export function findPostponement(tables: Pick<Tables, "postponed">, job: Job): Postponement | null {
  const row = tables.postponed.get(job.id);
  return row?.funding === (job.chain?.funding ?? null) ? row : null;
}

function isPostponed(tables: Pick<Tables, "postponed">, job: Job): boolean {
  return job.status === "open" && Boolean(findPostponement(tables, job)?.description);
}

export function findResultNames(
  tables: Pick<Tables, "resultNames">,
  job: Job,
): readonly string[] | null {
  const row = job.result.length === 0 ? undefined : tables.resultNames.get(job.id);
  return row?.fence === job.fence ? row.names : null;
}

export const page = {
  skip: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(200).default(50),
};

/** Paging parameters for a history. By default, the whole history is returned. */
export const historyQuery = z.object({ skip: page.skip, limit: page.limit.unwrap().optional() });

export function paginate<Row>(
  rows: readonly Row[],
  { skip, limit }: z.output<typeof historyQuery>,
): Row[] {
  return rows.slice(skip, skip + (limit ?? rows.length));
}

export const jobsQuery = z.object({
  status: z
    .enum([...status.options, "paused", "pending", "completed"])
    .optional()
    .describe(
      "`pending`: open; `completed`: with a result that is confirmed, in review or disputed",
    ),
  creator: alsoNamed("creator_address", address.optional()),
  worker: alsoNamed("worker_address", address.optional()),
  /** Jobs that are decided, but whose money is still in the contract. Anyone may submit the proof. */
  unsettled: z.stringbool().optional(),
  /** In the token's smallest unit. */
  minReward: z
    .string()
    .regex(/^\d{1,78}$/)
    .optional(),
  minReputation: alsoNamed(
    "min_reputation_required",
    z.coerce
      .number()
      .int()
      .min(0)
      .optional()
      .describe("jobs that require at least this reputation"),
  ),
  ...page,
});

/**
 * Summarizes the queue of open jobs, excluding postponed jobs. `oldestMs` is how long the first unpaused job has
 * waited.
 */
export function* summarizeQueue(
  tables: Pick<Tables, "jobs" | "lookup" | "totals" | "postponed" | "history" | "now">,
): Steps<{ length: number; postponed: number; oldestMs: number | null }> {
  let [scanned, postponed] = [0, 0];
  for (const [, id] of tables.lookup.entries("postponed/")) {
    if (isPostponed(tables, requireJob(tables, id))) postponed += 1;
    scanned += 1;
    if (scanned % jobsPerStep === 0) yield;
  }
  const counts = { length: (tables.totals.get()?.byStatus.open ?? 0) - postponed, postponed };
  for (const [, id] of tables.lookup.entries("status/open/")) {
    const job = requireJob(tables, id);
    if (!isPostponed(tables, job))
      return { ...counts, oldestMs: tables.now - findQueuedTime(tables, job) };
    scanned += 1;
    if (scanned % jobsPerStep === 0) yield;
  }
  return { ...counts, oldestMs: null };
}

/** A postponed job counts as queued from the time when it became ready. */
function findQueuedTime(tables: Pick<Tables, "postponed" | "history">, job: Job): number {
  if (findPostponement(tables, job) === null) return job.createdMs;
  for (const [, { event, atMs }] of tables.history.entries(`${job.id}/`)) {
    if (event === "ready" && atMs >= job.createdMs) return atMs;
  }
  return job.createdMs;
}

const completedStatuses: readonly string[] = ["submitted", "disputed", "confirmed"];

/** About 0.5 ms of work. */
const jobsPerStep = 50;

/** Lists jobs in creation order. It yields between steps, because it may scan thousands of jobs that do not match. */
export function* listJobs(
  tables: JobViewTables,
  { skip, limit, ...filter }: z.output<typeof jobsQuery> & { readonly isDue?: true },
): Steps<ReturnType<typeof toJobView>[]> {
  const { creator, worker, unsettled, minReward, minReputation } = filter;
  const wantedStatus = filter.status === "pending" ? "open" : filter.status;
  const isCompleted = wantedStatus === "completed";
  const indexPrefixes = [
    ...(unsettled === true ? ["unsettled/"] : []),
    ...(worker === undefined ? [] : [`worker/${worker}/`]),
    ...(creator === undefined ? [] : [`creator/${creator}/`]),
    ...(wantedStatus === undefined || isCompleted ? [] : [`status/${wantedStatus}/`]),
    "all/",
  ];
  const views = [];
  let [scanned, matchedCount] = [0, 0];
  for (const [key, id] of tables.lookup.entries(indexPrefixes[0])) {
    if (views.length >= limit) break;
    scanned += 1;
    if (scanned % jobsPerStep === 0) yield;
    const paddedNumber = key.slice(key.lastIndexOf("/") + 1);
    const matches = indexPrefixes
      .slice(1, -1)
      .every((indexPrefix) => tables.lookup.has(indexPrefix + paddedNumber));
    if (!matches) continue;
    if (minReward !== undefined && BigInt(requireJob(tables, id).reward) < BigInt(minReward))
      continue;
    if (minReputation !== undefined && requireJob(tables, id).minReputation < minReputation)
      continue;
    if (isCompleted && !completedStatuses.includes(requireJob(tables, id).status)) continue;
    if (filter.isDue && isPostponed(tables, requireJob(tables, id))) continue;
    matchedCount += 1;
    if (matchedCount > skip) views.push(toJobView(tables, requireJob(tables, id)));
  }
  return views;
}
