/**
 * Recurring jobs. Paid jobs are funded in advance, one job per run. Unpaid jobs are posted by a schedule in the
 * cluster.
 */
import { nextDueTime, parseCalendar } from "../../../node/src/lib/calendar.ts";
import { describeTimeZone, formatLocalTime } from "../../../node/src/lib/timeZone.ts";
import type { Schedule } from "../../../node/src/optional/jobs/schema.ts";
import { columns } from "../../lib/columns.ts";
import { UsageError } from "../../lib/command.ts";
import {
  buildDescription,
  describeWorker,
  type JobContext,
  type JobRequest,
  type JobSpec,
  postJob,
  readJobFiles,
} from "./post.ts";
import type { Market } from "./worker/market.ts";

export type Series = { readonly every: string; readonly timeZone: string; readonly times: number };
export type ScheduleRequest = Omit<Series, "times"> & {
  readonly name: string;
  readonly work: JobSpec;
};
type ListedSchedule = Omit<Schedule, "job" | "timer"> & { readonly name: string };

/**
 * How many days members keep uploaded files: `signed` for uploads that a creator signs, `permitted` for uploads by a
 * caller with upload permission.
 */
const retentionDays = { signed: 30, permitted: 3_650 };

const formatTime = (ms: number): string => new Date(ms).toISOString();

/**
 * @returns the start times, in seconds since the Unix epoch
 * @throws UsageError
 */
export function computeStartTimes(
  { every, timeZone, times }: Series,
  work: JobSpec,
): readonly number[] {
  const calendar = parseCalendar(every);
  const startTimes: number[] = [];
  for (let afterMs = Date.now(); startTimes.length < times;) {
    const nextMs = calendar && nextDueTime(calendar, timeZone, afterMs);
    if (nextMs === null) throw new UsageError(`--every ${every}: expected a day that exists`);
    requireFilesKept(work, nextMs / 1_000);
    startTimes.push(nextMs / 1_000);
    afterMs = nextMs;
  }
  return startTimes;
}

/** @throws UsageError if the job's files would be gone before its deadline */
export function requireFilesKept({ module, inputs, hours }: JobSpec, start: number): void {
  const endMs = (start + hours * 3_600) * 1_000;
  const hasFiles = module !== undefined || inputs.length > 0;
  if (!hasFiles || endMs <= Date.now() + retentionDays.signed * 86_400_000) return;
  throw new UsageError(
    `members keep a job's files for ${retentionDays.signed} days: expected a deadline by then, got ${formatTime(endMs)}`,
  );
}

export async function postSeries(
  context: JobContext,
  request: JobRequest,
  startTimes: readonly number[],
  log: (message: string) => void,
) {
  const jobs = [];
  for (const notBefore of startTimes) {
    const posted = await postJob(context, { ...request, notBefore }, log);
    log(`${posted.id} waits until ${formatTime(notBefore * 1_000)}`);
    jobs.push({ ...posted, notBefore });
  }
  const text = `Each run is a separate job, which you confirm, cancel or settle separately. It waits for ${describeWorker(request)}.`;
  return { document: { jobs }, text };
}

export async function schedule(
  context: Pick<JobContext, "market" | "rpc">,
  { name, every, timeZone, work }: ScheduleRequest,
) {
  const { market } = context;
  const files = await readJobFiles(work);
  for (const body of files.all.values()) {
    await market.raw("POST", `/api/v1/content?days=${retentionDays.permitted}`, { body });
  }
  const job = await buildDescription(context, work, files);
  const body = { when: every, timeZone, withinSeconds: work.hours * 3_600, job };
  const stored = await market.signedCall<ListedSchedule>("PUT /api/v1/schedules/:name", body, {
    name,
  });
  const nextMs = stored.nextMs ?? 0;
  // The offset shows how the zone was understood: EST has no summer time, and Etc/GMT+5 is west of Greenwich.
  const local =
    timeZone === "UTC" ? "" : `, which is ${formatLocalTime(nextMs, timeZone)} in ${timeZone}`;
  const text = `${name} runs next at ${formatTime(nextMs)}${local}. Each run waits for ${describeWorker(work)}.`;
  return { document: stored, text };
}

export async function listSchedules(market: Pick<Market, "call">) {
  const schedules = await market.call<readonly ListedSchedule[]>("GET /api/v1/schedules");
  const rows = schedules.map(({ name, when, timeZone, nextMs, lastJob, runs, skipped }) => [
    name,
    `${when} (${describeTimeZone(timeZone)})`,
    nextMs === null ? "never" : formatTime(nextMs),
    lastJob ?? "none",
    String(runs),
    String(skipped),
  ]);
  const table = columns([["name", "when", "next", "last job", "runs", "skipped"], ...rows]);
  const text = rows.length === 0 ? "There is no schedule." : table.join("\n");
  return { document: { schedules }, text };
}

export async function unschedule(market: Pick<Market, "call">, name: string) {
  await market.call("DELETE /api/v1/schedules/:name", { params: { name } });
  return { document: { name }, text: `${name} posts no more jobs.` };
}
