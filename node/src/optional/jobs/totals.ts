/** Totals over all jobs, updated with each row of their history. */
import { z } from "../../framework/service.ts";
import { isFinal } from "./lifecycle.ts";
import { type HistoryEntry, type Job, status } from "./schema.ts";
import { tier } from "./tiers.ts";

export const totals = z.object({
  jobs: z.int(),
  /** How many jobs are in each state. */
  byStatus: z.partialRecord(status, z.int()),
  /** The number of claims, and the number of claims that ended without a result. */
  attempts: z.int(),
  attemptsFailed: z.int(),
  disputes: z.int(),
  /** The sum of the times from creation to confirmation. */
  confirmedAfterMs: z.number(),
  /** For each tier, how many jobs started within the promised time (`kept`), and how many did not (`broken`). */
  promises: z.partialRecord(tier, z.object({ kept: z.int(), broken: z.int() })).default({}),
});
export type Totals = z.output<typeof totals>;

export const noTotals: Totals = {
  jobs: 0,
  byStatus: {},
  attempts: 0,
  attemptsFailed: 0,
  disputes: 0,
  confirmedAfterMs: 0,
  promises: {},
};

/** The totals after one more row of history. */
export function addToTotals(before: Totals, row: HistoryEntry, job: Job): Totals {
  const byStatus = { ...before.byStatus };
  if (row.from !== null) byStatus[row.from] = (byStatus[row.from] ?? 0) - 1;
  byStatus[row.to] = (byStatus[row.to] ?? 0) + 1;
  const wasInProgress = row.from === "preparing" || row.from === "running";
  const isFailedAttempt = wasInProgress && ["failed", "lost", "ended"].includes(row.event);
  const sums = {
    jobs: before.jobs + (row.from === null ? 1 : 0),
    byStatus,
    attempts: before.attempts + (row.event === "claimed" ? 1 : 0),
    attemptsFailed: before.attemptsFailed + (isFailedAttempt ? 1 : 0),
    disputes: before.disputes + (row.event === "disputed" ? 1 : 0),
    promises: promisesAfter(before, row, job),
  };
  const tookMs = row.to === "confirmed" ? row.atMs - job.createdMs : 0;
  return {
    ...sums,
    confirmedAfterMs: before.confirmedAfterMs + tookMs,
  };
}

function promisesAfter(
  { promises }: Totals,
  row: HistoryEntry,
  { tier: promised, startByMs }: Job,
) {
  const isStarted = row.event === "claimed" && row.attempt === 1;
  const endedUnclaimed = isFinal({ status: row.to }) && row.attempt === 0;
  if (promised === null || startByMs === null || !(isStarted || endedUnclaimed)) return promises;
  const isLate = row.atMs > startByMs;
  // The job was cancelled before its start deadline, so it does not count.
  if (endedUnclaimed && !isLate && row.event !== "ended") return promises;
  const { kept, broken } = promises[promised] ?? { kept: 0, broken: 0 };
  const isKept = isStarted && !isLate;
  return {
    ...promises,
    [promised]: { kept: kept + Number(isKept), broken: broken + Number(!isKept) },
  };
}

const count = (description: string) => z.int().describe(description);
const money = (description: string) =>
  z
    .record(z.string(), z.string())
    .describe(
      `${description}, by token, in its smallest unit: the chain's own coin (the zero address), and the first 99 others`,
    );

/** For `/docs`: the response of `GET /api/v1/jobs/stats/overview`. */
export const overview = z.object({
  jobs: count("all jobs ever created"),
  byStatus: z.record(status, z.int()),
  promises: z
    .record(tier, z.object({ kept: z.int(), broken: z.int() }))
    .describe("by tier: how many jobs started within the promised time, and how many did not"),
  attempts: count("claims"),
  attemptsFailed: count("claims that ended without a result; a refused result does not count"),
  disputes: z.int(),
  confirmedShare: z
    .number()
    .nullable()
    .describe("confirmed jobs as a share of all ended jobs; null if no job has ended"),
  confirmedAfterMsMean: z
    .number()
    .nullable()
    .describe("from creation to the creator's confirmation, or to the end of the review period"),
  escrowed: money("rewards of jobs that are not decided yet"),
  paid: money("rewards paid to workers"),
  refunded: money("rewards refunded to creators"),
  queue: z.object({
    length: count("jobs that wait for a worker"),
    oldestMs: z.number().nullable().describe("how long the oldest of them has waited"),
    postponed: count("other open jobs, which wait for jobs or for a time"),
  }),
  capacity: z.object({
    usedShare: z
      .number()
      .nullable()
      .describe(
        "the used share of the cores that workers offered in the last 30 days; null if no worker has sent two heartbeats",
      ),
    byDay: z.record(
      z.string(),
      z.object({ coreHoursOffered: z.number(), coreHoursUsed: z.number() }),
    ),
  }),
});

/** The totals in the form for clients. */
export function toOverview({ byStatus, confirmedAfterMs, promises, ...sums }: Totals) {
  const count = (name: keyof typeof byStatus) => byStatus[name] ?? 0;
  const confirmed = count("confirmed");
  const ended = confirmed + count("cancelled") + count("failed") + count("expired");
  return {
    ...sums,
    byStatus: Object.fromEntries(status.options.map((name) => [name, count(name)])),
    promises: Object.fromEntries(
      tier.options.map((name) => [name, promises[name] ?? { kept: 0, broken: 0 }]),
    ),
    /** Confirmed jobs as a share of all ended jobs; null if no job has ended. */
    confirmedShare: ended === 0 ? null : confirmed / ended,
    confirmedAfterMsMean: confirmed === 0 ? null : confirmedAfterMs / confirmed,
  };
}
