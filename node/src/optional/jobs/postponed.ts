/**
 * Jobs that wait for other jobs, or for a start time.
 *
 * Such a job gets its description only when it is ready to start, with the results of its predecessors added to its
 * inputs. Until then it looks like a funded job whose description has not been submitted yet. So the code that places
 * jobs does not need to know why it is waiting.
 */

import type { JobCall } from "./findJob.ts";
import { isFinal } from "./lifecycle.ts";
import { type Description, inputsMax, type Job, type Order, type Postponement } from "./schema.ts";
import { applyEvent, type JobTables, padDigits, toBucket, writeWithHistory } from "./tables.ts";
import { startByMs } from "./tiers.ts";
import { findPostponement, findResultNames } from "./views.ts";

/**
 * The maximum number of jobs that may wait for one job. Ending a job writes one row for each dependent job, and 100
 * jobs may end in one log entry.
 */
const dependentsMax = 100;

/**
 * Stores a job's description, or withholds it if the job is postponed.
 *
 * @returns the job, which the caller has to write
 */
export function applyOrder(
  context: JobTables & Pick<JobCall, "refuse">,
  job: Job,
  order: Order,
): Job {
  const { after = [], afterState = "confirmed", notBefore = null, ...description } = order;
  if (after.length === 0 && notBefore === null) return applyDescription(context, job, description);
  if (notBefore !== null && notBefore >= job.deadline) {
    const detail = `expected notBefore to be before the deadline, ${job.deadline}, got ${notBefore}`;
    context.refuse(400, "job.tooLate", { detail });
  }
  // Another job may have had this id before a reorganisation.
  removeFromIndex(context, job);
  const row = {
    funding: job.chain?.funding ?? null,
    description,
    after: [...new Set(after)].map((id) => requirePredecessor(context, job, id)),
    afterState,
    notBefore,
    namedInputs: [],
  };
  context.postponed.set(job.id, row);
  addToIndex(context, job, row);
  return { ...job, priority: description.priority };
}

function requirePredecessor(context: JobTables & Pick<JobCall, "refuse">, job: Job, id: string) {
  const predecessor = context.jobs.get(id);
  // A job may depend only on earlier jobs, which rules out cycles.
  if (
    predecessor === undefined ||
    predecessor.creator !== job.creator ||
    predecessor.number >= job.number
  ) {
    const detail = `after: expected earlier jobs of ${job.creator}, got ${id}`;
    return context.refuse(409, "after.unknown", { detail });
  }
  if ([...context.lookup.entries(`followers/${id}/`)].length >= dependentsMax) {
    const detail = `after: ${dependentsMax} jobs wait for ${id} already: expected no more until it has ended`;
    context.refuse(409, "after.tooMany", { detail });
  }
  return { id, funding: predecessor.chain?.funding ?? null };
}

function applyDescription(context: JobTables, job: Job, description: Description): Job {
  const { kind, requirements, priority, minReputation, provider, replication, tier } = description;
  context.descriptions.set(job.id, description);
  return {
    ...job,
    kind,
    requirements,
    priority,
    tier,
    // If the chain names a single worker, no second one can confirm the result.
    replication: job.provider === null ? replication : 1,
    startByMs: startByMs(tier, context.now),
    minReputation: Math.max(job.minReputation, minReputation),
    // The contract pays only the provider that was named at funding, so that provider takes precedence.
    provider: job.provider ?? provider,
  };
}

/** Starts a postponed job if it is ready, or cancels it if it never can be. */
export function reviewPostponedJob(context: JobTables, job: Job): void {
  const row = findPostponement(context, job);
  if (row === null || row.description === null || job.status !== "open") {
    removeFromIndex(context, job);
    return;
  }
  const obstacle = findObstacle(context, row, row.description);
  if (obstacle !== null) {
    applyEvent(context, { ...job, lastError: obstacle }, { kind: "cancelled" }, null);
    removeFromIndex(context, job);
    return;
  }
  context.lookup.delete(`review/${job.id}`);
  if (row.notBefore !== null) {
    if (context.now < row.notBefore * 1_000) return;
    context.lookup.delete(notBeforeKey(job, row.notBefore));
  }
  const predecessors = row.after.flatMap(({ id }) => context.jobs.get(id) ?? []);
  if (!predecessors.every(({ status }) => status === "confirmed" || status === row.afterState))
    return;
  removeFromIndex(context, job);
  const namedInputs = predecessors.flatMap((predecessor) => {
    const names = findResultNames(context, predecessor);
    return predecessor.result.map((cid, index) => ({
      path: `${predecessor.id}/${names?.[index] ?? cid}`,
      cid,
    }));
  });
  context.postponed.set(job.id, { ...row, description: null, namedInputs });
  const description = withResults(row.description, predecessors);
  // The creator may have changed the priority meanwhile.
  const started = applyDescription(context, job, { ...description, priority: job.priority });
  writeWithHistory(context, job, started, { event: "ready", by: null });
}

/** @returns why the job can never start; null if it still can */
function findObstacle(
  context: JobTables,
  { after }: Postponement,
  { inputs }: Description,
): string | null {
  let fileCount = inputs.length;
  for (const { id, funding } of after) {
    const predecessor = context.jobs.get(id);
    if (predecessor === undefined || (predecessor.chain?.funding ?? null) !== funding) {
      return `it waited for ${id}, whose funding the chain took back`;
    }
    if (isFinal(predecessor) && predecessor.status !== "confirmed") {
      return `it waited for ${id}, which ended as ${predecessor.status}`;
    }
    fileCount += predecessor.result.length;
  }
  if (fileCount <= inputsMax) return null;
  return `with the results that it waited for it has ${fileCount} inputs: expected at most ${inputsMax}`;
}

function withResults(description: Description, predecessors: readonly Job[]): Description {
  const { kind, command } = description;
  const inputs = [
    ...new Set([...description.inputs, ...predecessors.flatMap(({ result }) => result)]),
  ];
  // Pass the inputs as arguments, because the creator could not name files that did not exist yet.
  const takesInputs = kind === "wasm" && command.length === 0 && predecessors.length > 0;
  return { ...description, inputs, command: takesInputs ? inputs : command };
}

export function addToIndex(context: JobTables, job: Job, row: Postponement): void {
  for (const key of [...indexKeys(job, row), `review/${job.id}`]) context.lookup.set(key, job.id);
}

export function removeFromIndex(context: JobTables, job: Job): void {
  const row = context.postponed.get(job.id);
  for (const key of row === undefined ? [] : indexKeys(job, row)) context.lookup.delete(key);
  context.lookup.delete(`review/${job.id}`);
}

/** The keys in `lookup` under which a job is found while it waits. */
function indexKeys(job: Job, { after, notBefore }: Postponement): readonly string[] {
  return [
    `postponed/${toBucket(job.number)}/${job.id}`,
    ...after.map(({ id }) => `followers/${id}/${job.id}`),
    ...(notBefore === null ? [] : [notBeforeKey(job, notBefore)]),
  ];
}

function notBeforeKey({ id }: Job, notBefore: number): string {
  return `notBefore/${padDigits(notBefore * 1_000, 15)}/${id}`;
}
