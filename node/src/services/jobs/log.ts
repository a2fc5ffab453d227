/**
 * The end of a running job's output, for those who follow it. It is in the store, so every member serves it, also after
 * a change of leader. Positions count UTF-16 units from the start of one attempt.
 */
import { type QueryContext, z } from "../../framework/service.ts";
import { type JobCall, refuseState } from "./findJob.ts";
import { isHeld } from "./lifecycle.ts";
import { type Job, pieceLengthMax } from "./schema.ts";
import { displayStatus, type JobTables, type jobTables, padDigits } from "./tables.ts";

/** An append rewrites only the last page. */
const pageLength = 4_096;
const pagesKept = 16;
/** Bounds what a worker can add to the store's history. */
const lengthPerSecondMax = 16_384;
/** Logs deleted in one log entry. */
const deletedMax = 20;

export const piece = {
  /** Where the text begins. A piece that is sent again changes nothing. */
  offset: z.int().min(0),
  text: z.string().max(pieceLengthMax),
};

const pageId = (id: string, page: number): string => `${id}/${padDigits(page, 12)}`;
const firstRetainedPage = (length: number): number =>
  Math.max(0, Math.floor(length / pageLength) - pagesKept);

/** @returns the log's new length */
export function appendLog(
  c: JobTables & Pick<JobCall, "refuse">,
  job: Job,
  { offset, text }: { readonly offset: number; readonly text: string },
): number {
  if (!isHeld(job)) refuseState(c, job);
  if (job.replication > 1) {
    const detail = "expected a job without replication: other workers could copy the answer";
    c.refuse(409, "log.secret", { detail });
  }
  const { attempt, fence } = job;
  if (c.logs.get(job.id)?.fence !== fence) deleteLog(c, job.id);
  const log = c.logs.get(job.id) ?? { fence, attempt, length: 0, sinceMs: c.now };
  if (offset > log.length) {
    const detail = `expected an offset of at most ${log.length}, got ${offset}`;
    c.refuse(409, "log.gap", { detail, length: log.length });
  }
  let rest = text.slice(log.length - offset);
  const seconds = Math.max(0, c.now - log.sinceMs) / 1_000;
  if (log.length + rest.length > pagesKept * pageLength + seconds * lengthPerSecondMax) {
    const detail = `expected at most ${lengthPerSecondMax} characters a second: send it again later`;
    c.refuse(429, "log.tooFast", { detail });
  }
  let { length } = log;
  while (rest !== "") {
    const page = Math.floor(length / pageLength);
    const added = rest.slice(0, pageLength - (length % pageLength));
    c.logPages.set(pageId(job.id, page), (c.logPages.get(pageId(job.id, page)) ?? "") + added);
    length += added.length;
    rest = rest.slice(added.length);
  }
  for (let page = firstRetainedPage(log.length); page < firstRetainedPage(length); page += 1) {
    c.logPages.delete(pageId(job.id, page));
  }
  c.logs.set(job.id, { ...log, length });
  return length;
}

export const position = z.object({
  from: z.coerce.number().int().min(0).default(0).describe("`next` of the last response"),
  attempt: z.coerce.number().int().min(0).optional().describe("`attempt` of the last response"),
});

type LogReader = Pick<QueryContext<typeof jobTables, unknown, unknown>, "logs" | "logPages">;

/** The response's `from` is later than the one asked for if the text between is no longer kept. */
export function readLog(c: LogReader, job: Job, query: z.output<typeof position>) {
  const { attempt, length } = c.logs.get(job.id) ?? { attempt: job.attempt, length: 0 };
  const first = firstRetainedPage(length) * pageLength;
  const requestedFrom = (query.attempt ?? attempt) === attempt ? query.from : 0;
  const from = Math.min(Math.max(first, requestedFrom), length);
  let text = "";
  for (let page = Math.floor(from / pageLength); page * pageLength < length; page += 1) {
    text += c.logPages.get(pageId(job.id, page)) ?? "";
  }
  text = text.slice(from % pageLength);
  return { status: displayStatus(job), attempt, from, next: length, text };
}

/** Deletes logs some minutes after their attempts ended. */
export function deleteOldLogs(c: JobTables): void {
  let count = 0;
  for (const [key, id] of c.lookup.entries("logEnds/")) {
    count += 1;
    if (Number(key.split("/")[1]) > c.now || count > deletedMax) return;
    c.lookup.delete(key);
    const job = c.jobs.get(id);
    if (job === undefined || !isHeld(job)) deleteLog(c, id);
  }
}

export function deleteLog(c: JobTables, id: string): void {
  for (const [page] of c.logPages.entries(`${id}/`)) c.logPages.delete(page);
  c.logs.delete(id);
}
