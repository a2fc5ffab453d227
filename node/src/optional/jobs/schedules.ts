/**
 * Schedules, which post a job without a reward repeatedly. The cluster has no money to spend: runs with a reward are
 * funded in advance by their creator, each with its own `notBefore`.
 */

import { type Service, type Timer, z } from "../../framework/service.ts";
import { calendarExpected, nextDueTime, parseCalendar } from "../../lib/calendar.ts";
import { findTimeZoneProblem } from "../../lib/timeZone.ts";
import { authenticateCall, signatureFields } from "../../services/signed.ts";
import { createJob } from "./createJob.ts";
import { type JobCall, requireChainTime } from "./findJob.ts";
import { isHeld } from "./lifecycle.ts";
import { type Schedule, scheduledJob, withKindChecks } from "./schema.ts";
import { applyOverdueEvents, currentMoment, type JobTables, type jobTables } from "./tables.ts";

const open = true;
const schedulesMax = 100;
export const scheduleName = /^[a-z0-9][a-z0-9-]{0,62}$/;

const scheduleBody = z.strictObject({
  ...signatureFields,
  when: z
    .string()
    .max(200, { abort: true })
    .refine((text) => parseCalendar(text) !== null, calendarExpected)
    .describe('such as "every night", "every monday at 08:30" or "0 3 * * *"'),
  timeZone: z
    .string()
    .max(64, { abort: true })
    .superRefine((name, context) => {
      const problem = findTimeZoneProblem(name);
      if (problem !== null) context.addIssue(problem);
    })
    .default("UTC"),
  withinSeconds: z
    .int()
    .min(60)
    .max(2_592_000)
    .default(86_400)
    .describe("from the start of each run to its deadline"),
  job: withKindChecks(scheduledJob),
});

/** Its input is the schedule's name. */
export const scheduleTimer: Timer<string> = {
  service: "jobs",
  timer: "schedule",
  schema: z.string(),
};

export function withSchedules<Calls>(base: Service<typeof jobTables, Calls>) {
  base.timer(scheduleTimer.timer, scheduleTimer.schema, (context) => {
    const schedule = context.schedules.get(context.input);
    if (schedule === undefined) return;
    // All runs that were missed while there was no leader are merged into this one run.
    context.schedules.set(
      context.input,
      armSchedule(context, context.input, runSchedule(context, schedule)),
    );
  });
  const requireSchedule = (
    context: Pick<JobCall, "refuse">,
    name: string,
    schedule: Schedule | undefined,
  ) => {
    const detail = "expected a schedule that GET /api/v1/schedules lists";
    return schedule ?? context.refuse(404, "schedule.unknown", { name, detail });
  };
  return base
    .command(
      "PUT /api/v1/schedules/:name",
      // Requires permission, like posting a job without a reward.
      {
        about: "creates or replaces a schedule, which repeatedly posts a job without a reward",
        body: scheduleBody,
      },
      (context) => {
        const { name } = context.params;
        const { when, timeZone, withinSeconds, job } = context.body;
        const creator = authenticateCall(context);
        requireChainTime(context);
        if (!scheduleName.test(name)) {
          const detail = "name: expected up to 63 lower-case letters, digits and hyphens";
          context.refuse(400, "request.invalid", { detail });
        }
        const existing = context.schedules.get(name);
        if (existing === undefined && context.schedules.size >= schedulesMax) {
          const detail = `there are ${schedulesMax} schedules: expected one to be deleted first`;
          context.refuse(409, "schedule.tooMany", { detail });
        }
        if (existing?.timer) context.cancel(existing.timer);
        const { lastJob = null, runs = 0, skipped = 0 } = existing ?? {};
        const fields = { creator, when, timeZone, withinSeconds, job, lastJob, runs, skipped };
        const schedule = armSchedule(context, name, fields);
        if (schedule.nextMs === null) {
          context.refuse(400, "request.invalid", {
            detail: `when: expected a day that exists, got ${when}`,
          });
        }
        context.schedules.set(name, schedule);
        return toScheduleView(name, schedule);
      },
    )
    .query(
      "GET /api/v1/schedules",
      { open, about: "all schedules, without their jobs" },
      function* (context) {
        const summaries = [];
        for (const [name, schedule] of context.schedules.entries()) {
          const { job: _job, ...brief } = toScheduleView(name, schedule);
          summaries.push(brief);
          yield;
        }
        return summaries;
      },
    )
    .query("GET /api/v1/schedules/:name", { open, about: "one schedule" }, (context) =>
      toScheduleView(
        context.params.name,
        requireSchedule(context, context.params.name, context.schedules.get(context.params.name)),
      ),
    )
    .command(
      "DELETE /api/v1/schedules/:name",
      { about: "deletes a schedule; the jobs that it has posted are kept" },
      (context) => {
        const { name } = context.params;
        const schedule = requireSchedule(context, name, context.schedules.get(name));
        if (schedule.timer !== null) context.cancel(schedule.timer);
        context.schedules.delete(name);
      },
    );
}

type ScheduleWithoutTimer = Omit<Schedule, "nextMs" | "timer">;

function armSchedule(context: JobTables, name: string, schedule: ScheduleWithoutTimer): Schedule {
  const calendar = parseCalendar(schedule.when);
  const nextMs = calendar === null ? null : nextDueTime(calendar, schedule.timeZone, context.now);
  return {
    ...schedule,
    nextMs,
    timer: nextMs === null ? null : context.at(nextMs, scheduleTimer, name),
  };
}

/** Posts the job, unless the previous run still has no result. */
function runSchedule(context: JobTables, schedule: Schedule): Schedule {
  const { creator, job, withinSeconds, lastJob } = schedule;
  const storedJob = lastJob === null ? undefined : context.jobs.get(lastJob);
  const previousJob = storedJob && applyOverdueEvents(context, storedJob);
  if (previousJob !== undefined && (previousJob.status === "open" || isHeld(previousJob))) {
    return { ...schedule, skipped: schedule.skipped + 1 };
  }
  // Use the later of the two clocks, because the known chain time does not advance while the chain is unreachable.
  const now = Math.max(currentMoment(context)?.chainNow ?? 0, Math.floor(context.now / 1_000));
  const refuse = (_status: number, code: string): never => {
    throw new Error(`the job of a schedule was refused: ${code}`);
  };
  const { id } = createJob({ ...context, refuse }, creator, {
    ...job,
    deadline: now + withinSeconds,
  });
  return { ...schedule, lastJob: id, runs: schedule.runs + 1 };
}

function toScheduleView(name: string, { timer: _timer, ...schedule }: Schedule) {
  return { name, ...schedule };
}
