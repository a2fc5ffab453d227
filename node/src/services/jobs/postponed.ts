/**
 * Jobs that wait for other jobs, or for a time.
 *
 * Such a job gets its description only when its turn has come, with the results of the others among its inputs. Until
 * then it is like a funded job whose description is still to come. So members and workers of earlier releases neither
 * begin it too soon, nor need to know why it waited.
 */

import type { JobCall } from "./findJob.ts";
import { isFinal } from "./lifecycle.ts";
import { type Description, inputsMax, type Job, type Order, type Postponement } from "./schema.ts";
import { applyEvent, type JobTables, padDigits, toBucket, writeWithHistory } from "./tables.ts";
import { startByMs } from "./tiers.ts";
import { findPostponement, findResultNames } from "./views.ts";

/** The end of a job writes one row for each follower, and 100 jobs may end in one log entry. */
const followersMax = 100;

/**
 * Stores a job's description, or keeps it back.
 *
 * @returns the job, which the caller has to write
 */
export function applyOrder(c: JobTables & Pick<JobCall, "refuse">, job: Job, order: Order): Job {
  const { after = [], afterState = "confirmed", notBefore = null, ...description } = order;
  if (after.length === 0 && notBefore === null) return applyDescription(c, job, description);
  if (notBefore !== null && notBefore >= job.deadline) {
    const detail = `expected notBefore to be before the deadline, ${job.deadline}, got ${notBefore}`;
    c.refuse(400, "job.tooLate", { detail });
  }
  // Another job may have had this id before a reorganisation.
  removeFromIndex(c, job);
  const row = {
    funding: job.chain?.funding ?? null,
    description,
    after: [...new Set(after)].map((id) => requirePredecessor(c, job, id)),
    afterState,
    notBefore,
    namedInputs: [],
  };
  c.postponed.set(job.id, row);
  for (const key of [...indexKeys(job, row), `review/${job.id}`]) c.lookup.set(key, job.id);
  return { ...job, priority: description.priority };
}

function requirePredecessor(c: JobTables & Pick<JobCall, "refuse">, job: Job, id: string) {
  const before = c.jobs.get(id);
  // Only earlier jobs, so that none waits for itself.
  if (before === undefined || before.creator !== job.creator || before.number >= job.number) {
    const detail = `after: expected earlier jobs of ${job.creator}, got ${id}`;
    return c.refuse(409, "after.unknown", { detail });
  }
  if ([...c.lookup.entries(`followers/${id}/`)].length >= followersMax) {
    const detail = `after: ${followersMax} jobs wait for ${id} already: expected no more until it has ended`;
    c.refuse(409, "after.tooMany", { detail });
  }
  return { id, funding: before.chain?.funding ?? null };
}

function applyDescription(c: JobTables, job: Job, description: Description): Job {
  const { kind, requirements, priority, minReputation, provider, replication, tier } = description;
  c.descriptions.set(job.id, description);
  return {
    ...job,
    kind,
    requirements,
    priority,
    tier,
    // If the chain names a single worker, no second one can confirm the result.
    replication: job.provider === null ? replication : 1,
    startByMs: startByMs(tier, c.now),
    minReputation: Math.max(job.minReputation, minReputation),
    // The contract pays nobody but the provider that it was given.
    provider: job.provider ?? provider,
  };
}

/** Starts a postponed job if its turn has come, or cancels it if it never will. */
export function reviewPostponedJob(c: JobTables, job: Job): void {
  const row = findPostponement(c, job);
  if (row === null || row.description === null || job.status !== "open") {
    removeFromIndex(c, job);
    return;
  }
  const obstacle = findObstacle(c, row, row.description);
  if (obstacle !== null) {
    applyEvent(c, { ...job, lastError: obstacle }, { kind: "cancelled" }, null);
    removeFromIndex(c, job);
    return;
  }
  c.lookup.delete(`review/${job.id}`);
  if (row.notBefore !== null) {
    if (c.now < row.notBefore * 1_000) return;
    c.lookup.delete(notBeforeKey(job, row.notBefore));
  }
  const before = row.after.flatMap(({ id }) => c.jobs.get(id) ?? []);
  if (!before.every(({ status }) => status === "confirmed" || status === row.afterState)) return;
  removeFromIndex(c, job);
  const namedInputs = before.flatMap((each) => {
    const names = findResultNames(c, each);
    return each.result.map((cid, at) => ({ path: `${each.id}/${names?.[at] ?? cid}`, cid }));
  });
  c.postponed.set(job.id, { ...row, description: null, namedInputs });
  const description = withResults(row.description, before);
  // The creator may have changed the priority meanwhile.
  const started = applyDescription(c, job, { ...description, priority: job.priority });
  writeWithHistory(c, job, started, { event: "ready", by: null });
}

/** @returns why the job can never begin; null if it may */
function findObstacle(
  c: JobTables,
  { after }: Postponement,
  { inputs }: Description,
): string | null {
  let fileCount = inputs.length;
  for (const { id, funding } of after) {
    const before = c.jobs.get(id);
    if (before === undefined || (before.chain?.funding ?? null) !== funding) {
      return `it waited for ${id}, whose funding the chain took back`;
    }
    if (isFinal(before) && before.status !== "confirmed") {
      return `it waited for ${id}, which ended as ${before.status}`;
    }
    fileCount += before.result.length;
  }
  if (fileCount <= inputsMax) return null;
  return `with the results that it waited for it has ${fileCount} inputs: expected at most ${inputsMax}`;
}

function withResults(description: Description, before: readonly Job[]): Description {
  const { kind, command } = description;
  const inputs = [...new Set([...description.inputs, ...before.flatMap(({ result }) => result)])];
  // The creator could not name files that did not exist yet.
  const takesInputs = kind === "wasm" && command.length === 0 && before.length > 0;
  return { ...description, inputs, command: takesInputs ? inputs : command };
}

function removeFromIndex(c: JobTables, job: Job): void {
  const row = c.postponed.get(job.id);
  for (const key of row === undefined ? [] : indexKeys(job, row)) c.lookup.delete(key);
  c.lookup.delete(`review/${job.id}`);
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
