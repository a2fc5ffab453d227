/**
 * Keeps the tail of a running job's output, for clients that follow it. The output is in the store, so every member can
 * serve it, even after a change of leader. Positions count UTF-16 code units from the start of an attempt.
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
/** The maximum number of job logs that one Raft log entry deletes. */
const deletedMax = 20;

export const logChunkFields = {
  /** The position in the log at which the text starts. Sending the same text again has no effect. */
  offset: z.int().min(0),
  text: z.string().max(pieceLengthMax),
};

const pageId = (id: string, page: number): string => `${id}/${padDigits(page, 12)}`;
const firstRetainedPage = (length: number): number =>
  Math.max(0, Math.floor(length / pageLength) - pagesKept);

/** @returns the log's new length */
export function appendLog(
  context: JobTables & Pick<JobCall, "refuse">,
  job: Job,
  { offset, text }: { readonly offset: number; readonly text: string },
): number {
  if (!isHeld(job)) refuseState(context, job);
  if (job.replication > 1) {
    const detail = "expected a job without replication: other workers could copy the answer";
    context.refuse(409, "log.secret", { detail });
  }
  const { attempt, fence } = job;
  if (context.logs.get(job.id)?.fence !== fence) deleteLog(context, job.id);
  const log = context.logs.get(job.id) ?? { fence, attempt, length: 0, sinceMs: context.now };
  if (offset > log.length) {
    const detail = `expected an offset of at most ${log.length}, got ${offset}`;
    context.refuse(409, "log.gap", { detail, length: log.length });
  }
  let remainingText = text.slice(log.length - offset);
  const seconds = Math.max(0, context.now - log.sinceMs) / 1_000;
  if (log.length + remainingText.length > pagesKept * pageLength + seconds * lengthPerSecondMax) {
    const detail = `expected at most ${lengthPerSecondMax} characters a second: send it again later`;
    context.refuse(429, "log.tooFast", { detail });
  }
  let { length } = log;
  while (remainingText !== "") {
    const page = Math.floor(length / pageLength);
    const pageText = remainingText.slice(0, pageLength - (length % pageLength));
    context.logPages.set(
      pageId(job.id, page),
      (context.logPages.get(pageId(job.id, page)) ?? "") + pageText,
    );
    length += pageText.length;
    remainingText = remainingText.slice(pageText.length);
  }
  for (let page = firstRetainedPage(log.length); page < firstRetainedPage(length); page += 1) {
    context.logPages.delete(pageId(job.id, page));
  }
  context.logs.set(job.id, { ...log, length });
  return length;
}

export const logQuery = z.object({
  from: z.coerce.number().int().min(0).default(0).describe("`next` of the last response"),
  attempt: z.coerce.number().int().min(0).optional().describe("`attempt` of the last response"),
});

type LogReader = Pick<QueryContext<typeof jobTables, unknown, unknown>, "logs" | "logPages">;

/** The response's `from` is later than the requested position if the text in between is no longer stored. */
export function readLog(context: LogReader, job: Job, query: z.output<typeof logQuery>) {
  const { attempt, length } = context.logs.get(job.id) ?? { attempt: job.attempt, length: 0 };
  const firstRetainedOffset = firstRetainedPage(length) * pageLength;
  const requestedFrom = (query.attempt ?? attempt) === attempt ? query.from : 0;
  const from = Math.min(Math.max(firstRetainedOffset, requestedFrom), length);
  let text = "";
  for (let page = Math.floor(from / pageLength); page * pageLength < length; page += 1) {
    text += context.logPages.get(pageId(job.id, page)) ?? "";
  }
  text = text.slice(from % pageLength);
  return { status: displayStatus(job), attempt, from, next: length, text };
}

/** Deletes logs some minutes after their attempts ended. */
export function deleteOldLogs(context: JobTables): void {
  let count = 0;
  for (const [key, id] of context.lookup.entries("logEnds/")) {
    count += 1;
    if (Number(key.split("/")[1]) > context.now || count > deletedMax) return;
    context.lookup.delete(key);
    const job = context.jobs.get(id);
    if (job === undefined || !isHeld(job)) deleteLog(context, id);
  }
}

export function deleteLog(context: JobTables, id: string): void {
  for (const [page] of context.logPages.entries(`${id}/`)) context.logPages.delete(page);
  context.logs.delete(id);
}
