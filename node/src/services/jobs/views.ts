/** Jobs as clients see them. */
import { alsoNamed } from "../../framework/alias.ts";
import { type QueryContext, z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { Steps } from "../../store/steps.ts";
import { address } from "../signed.ts";
import { requireJob } from "./findJob.ts";
import { isFinal } from "./lifecycle.ts";
import { type Job, type Postponement, status } from "./schema.ts";
import { displayStatus, type jobTables } from "./tables.ts";

type Tables = QueryContext<typeof jobTables, unknown, unknown>;
type JobViewTables = Pick<Tables, "jobs" | "lookup" | "descriptions" | "postponed" | "resultNames">;

/** Leaves out submitted results until enough workers agree. */
export function toJobView(c: JobViewTables, job: Job) {
  const postponement = findPostponement(c, job);
  const postponedDescription = postponement?.description ?? null;
  const description = c.descriptions.get(job.id) ??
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
    resultNames: findResultNames(c, job),
  };
}

function toTimingView(job: Job, postponement: Postponement) {
  const { description, afterState, notBefore, namedInputs } = postponement;
  const after = postponement.after.map(({ id }) => id);
  const isPostponed = description !== null && !isFinal(job);
  return { after, afterState, notBefore, namedInputs, isPostponed };
}

/** null if the job never waited. */
export function findPostponement(c: Pick<Tables, "postponed">, job: Job): Postponement | null {
  const row = c.postponed.get(job.id);
  return row?.funding === (job.chain?.funding ?? null) ? row : null;
}

function isPostponed(c: Pick<Tables, "postponed">, job: Job): boolean {
  return job.status === "open" && Boolean(findPostponement(c, job)?.description);
}

export function findResultNames(
  c: Pick<Tables, "resultNames">,
  job: Job,
): readonly string[] | null {
  const row = job.result.length === 0 ? undefined : c.resultNames.get(job.id);
  return row?.fence === job.fence ? row.names : null;
}

export const page = {
  skip: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(200).default(50),
};

/** For a history, which is whole by default. */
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
    .describe("`pending`: open; `completed`: with a result that stands or is reviewed"),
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
    z.coerce.number().int().min(0).optional().describe("jobs that ask for at least this"),
  ),
  ...page,
});

/** For watches that only need future changes, without the whole past first. */
export function changesOnly<Row>(table: Rows<Row>): Rows<Row> {
  // The watch itself uses the table's other properties.
  return Object.setPrototypeOf({ entries: () => [].values() }, table);
}

/** The queue of open jobs, without postponed ones. `oldestMs`: how long the first one that is not paused has waited. */
export function* summarizeQueue(
  c: Pick<Tables, "jobs" | "lookup" | "totals" | "postponed" | "history" | "now">,
): Steps<{ length: number; postponed: number; oldestMs: number | null }> {
  let [scanned, postponed] = [0, 0];
  for (const [, id] of c.lookup.entries("postponed/")) {
    if (isPostponed(c, requireJob(c, id))) postponed += 1;
    scanned += 1;
    if (scanned % jobsPerStep === 0) yield;
  }
  const counts = { length: (c.totals.get()?.byStatus.open ?? 0) - postponed, postponed };
  for (const [, id] of c.lookup.entries("status/open/")) {
    const job = requireJob(c, id);
    if (!isPostponed(c, job)) return { ...counts, oldestMs: c.now - findQueuedTime(c, job) };
    scanned += 1;
    if (scanned % jobsPerStep === 0) yield;
  }
  return { ...counts, oldestMs: null };
}

/** A job that was postponed joins the queue when its turn comes. */
function findQueuedTime(c: Pick<Tables, "postponed" | "history">, job: Job): number {
  if (findPostponement(c, job) === null) return job.createdMs;
  for (const [, { event, atMs }] of c.history.entries(`${job.id}/`)) {
    if (event === "ready" && atMs >= job.createdMs) return atMs;
  }
  return job.createdMs;
}

const completed: readonly string[] = ["submitted", "disputed", "confirmed"];

/** About 0.5 ms of work. */
const jobsPerStep = 50;

/** Jobs in the order in which they came. It runs in steps, because thousands may not match. */
export function* listJobs(
  c: JobViewTables,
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
  const found = [];
  let [scanned, passed] = [0, 0];
  for (const [key, id] of c.lookup.entries(indexPrefixes[0])) {
    if (found.length >= limit) break;
    scanned += 1;
    if (scanned % jobsPerStep === 0) yield;
    const nth = key.slice(key.lastIndexOf("/") + 1);
    const matches = indexPrefixes.slice(1, -1).every((other) => c.lookup.has(other + nth));
    if (!matches) continue;
    if (minReward !== undefined && BigInt(requireJob(c, id).reward) < BigInt(minReward)) continue;
    if (minReputation !== undefined && requireJob(c, id).minReputation < minReputation) continue;
    if (isCompleted && !completed.includes(requireJob(c, id).status)) continue;
    if (filter.isDue && isPostponed(c, requireJob(c, id))) continue;
    passed += 1;
    if (passed > skip) found.push(toJobView(c, requireJob(c, id)));
  }
  return found;
}
