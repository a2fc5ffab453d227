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
type Described = Pick<Tables, "jobs" | "lookup" | "descriptions" | "postponed" | "resultNames">;

/** Leaves out submitted results until enough workers agree. */
export function viewOf(c: Described, job: Job) {
  const postponement = postponementOf(c, job);
  const kept = postponement?.description ?? null;
  const description = c.descriptions.get(job.id) ?? kept ?? { inputs: [] as string[] };
  const { inputCid } = job.chain ?? {};
  const isMissing =
    inputCid !== undefined && inputCid !== "" && !description.inputs.includes(inputCid);
  const inputs = isMissing ? [inputCid, ...description.inputs] : description.inputs;
  const { answers, ...shown } = job;
  const submittedBy = answers.map(({ worker }) => worker);
  return {
    ...description,
    ...shown,
    kind: job.kind ?? kept?.kind ?? null,
    requirements: job.requirements ?? kept?.requirements ?? null,
    ...(postponement !== null && timingOf(job, postponement)),
    inputs,
    submittedBy,
    status: displayStatus(job),
    /** The path of each file of `result`; null if the worker named none. */
    resultNames: namesOf(c, job),
  };
}

function timingOf(job: Job, postponement: Postponement) {
  const { description, afterState, notBefore, namedInputs } = postponement;
  const after = postponement.after.map(({ id }) => id);
  const isPostponed = description !== null && !isFinal(job);
  return { after, afterState, notBefore, namedInputs, isPostponed };
}

/** null if the job never waited. */
export function postponementOf(c: Pick<Tables, "postponed">, job: Job): Postponement | null {
  const row = c.postponed.get(job.id);
  return row?.funding === (job.chain?.funding ?? null) ? row : null;
}

function isPostponed(c: Pick<Tables, "postponed">, job: Job): boolean {
  return job.status === "open" && Boolean(postponementOf(c, job)?.description);
}

export function namesOf(c: Pick<Tables, "resultNames">, job: Job): readonly string[] | null {
  const row = job.result.length === 0 ? undefined : c.resultNames.get(job.id);
  return row?.fence === job.fence ? row.names : null;
}

export const page = {
  skip: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(200).default(50),
};

/** For a history, which is whole by default. */
export const part = z.object({ skip: page.skip, limit: page.limit.unwrap().optional() });

export function partOf<Row>(rows: readonly Row[], { skip, limit }: z.output<typeof part>): Row[] {
  return rows.slice(skip, skip + (limit ?? rows.length));
}

export const wanted = z.object({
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
export function newsOf<Row>(table: Rows<Row>): Rows<Row> {
  // The watch itself uses the table's other properties.
  return Object.setPrototypeOf({ entries: () => [].values() }, table);
}

/** The queue of open jobs, without postponed ones. `oldestMs`: how long the first one that is not paused has waited. */
export function* queueOf(
  c: Pick<Tables, "jobs" | "lookup" | "totals" | "postponed" | "history" | "now">,
): Steps<{ length: number; postponed: number; oldestMs: number | null }> {
  let [looked, postponed] = [0, 0];
  for (const [, id] of c.lookup.entries("postponed/")) {
    if (isPostponed(c, requireJob(c, id))) postponed += 1;
    looked += 1;
    if (looked % jobsAtOnce === 0) yield;
  }
  const counts = { length: (c.totals.get()?.byStatus.open ?? 0) - postponed, postponed };
  for (const [, id] of c.lookup.entries("status/open/")) {
    const job = requireJob(c, id);
    if (!isPostponed(c, job)) return { ...counts, oldestMs: c.now - queuedMsOf(c, job) };
    looked += 1;
    if (looked % jobsAtOnce === 0) yield;
  }
  return { ...counts, oldestMs: null };
}

/** A job that was postponed joins the queue when its turn comes. */
function queuedMsOf(c: Pick<Tables, "postponed" | "history">, job: Job): number {
  if (postponementOf(c, job) === null) return job.createdMs;
  for (const [, { event, atMs }] of c.history.entries(`${job.id}/`)) {
    if (event === "ready" && atMs >= job.createdMs) return atMs;
  }
  return job.createdMs;
}

const completed: readonly string[] = ["submitted", "disputed", "confirmed"];

/** Some 0.5 ms of work. */
const jobsAtOnce = 50;

/** Jobs in the order in which they came. It runs in steps, because thousands may not match. */
export function* listed(
  c: Described,
  { skip, limit, ...filter }: z.output<typeof wanted> & { readonly isDue?: true },
): Steps<ReturnType<typeof viewOf>[]> {
  const { creator, worker, unsettled, minReward, minReputation } = filter;
  const wantedStatus = filter.status === "pending" ? "open" : filter.status;
  const isCompleted = wantedStatus === "completed";
  const places = [
    ...(unsettled === true ? ["unsettled/"] : []),
    ...(worker === undefined ? [] : [`worker/${worker}/`]),
    ...(creator === undefined ? [] : [`creator/${creator}/`]),
    ...(wantedStatus === undefined || isCompleted ? [] : [`status/${wantedStatus}/`]),
    "all/",
  ];
  const found = [];
  let [looked, passed] = [0, 0];
  for (const [place, id] of c.lookup.entries(places[0])) {
    if (found.length >= limit) break;
    looked += 1;
    if (looked % jobsAtOnce === 0) yield;
    const nth = place.slice(place.lastIndexOf("/") + 1);
    const isAsked = places.slice(1, -1).every((other) => c.lookup.has(other + nth));
    if (!isAsked) continue;
    if (minReward !== undefined && BigInt(requireJob(c, id).reward) < BigInt(minReward)) continue;
    if (minReputation !== undefined && requireJob(c, id).minReputation < minReputation) continue;
    if (isCompleted && !completed.includes(requireJob(c, id).status)) continue;
    if (filter.isDue && isPostponed(c, requireJob(c, id))) continue;
    passed += 1;
    if (passed > skip) found.push(viewOf(c, requireJob(c, id)));
  }
  return found;
}
