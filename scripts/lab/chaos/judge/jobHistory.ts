/** Whether the job market kept its word to creators and workers, and its books are right. */
import type { Happening, Job } from "../../../../node/src/services/jobs/schema.ts";
import type { Totals } from "../../../../node/src/services/jobs/totals.ts";
import type { Change, Worker } from "../../../../node/src/services/workers/schema.ts";
import type { Unseen } from "../../subject.ts";
import { type Findings, onlyViolations } from "./findings.ts";
import { flagFaults } from "./flagHistory.ts";

/** An acknowledged claim, or a result accepted under it. Times are in nanoseconds of the run. */
export type Holding = {
  readonly job: string;
  readonly fence: number;
  readonly invoked: number;
  readonly returned: number;
};

/** The cluster's records at one moment. */
export type JobBooks = {
  /** The chain's clock, in seconds. */
  readonly chainNow: number;
  readonly nowMs: number;
  readonly totals: Totals | null;
  readonly jobs: ReadonlyMap<string, Job>;
  /** By job and number; `changes` are by worker and number. */
  readonly history: ReadonlyMap<string, Happening>;
  readonly workers: ReadonlyMap<string, Worker>;
  readonly changes: ReadonlyMap<string, Change>;
};

/** The answers that clients got, and the cluster's records at the end. */
export type JobHistory = {
  readonly created: readonly Pick<Job, "id" | "creator">[];
  readonly claims: readonly Holding[];
  readonly submissions: readonly Holding[];
  /** How jobs had ended, as clients were shown it. */
  readonly endings: readonly { readonly id: string; readonly status: string }[];
  readonly books: JobBooks | Unseen;
};

const final: ReadonlySet<string> = new Set(["confirmed", "cancelled", "failed", "expired"]);

/** Jobs that should have moved on by time alone. */
export function overdueIn({ jobs, chainNow, nowMs }: JobBooks): readonly Job[] {
  return [...jobs.values()].filter(({ status, endsAt, leaseEndsMs }) => {
    const isSilent = leaseEndsMs !== null && leaseEndsMs <= nowMs;
    return !final.has(status) && (endsAt <= chainNow || isSilent);
  });
}

/** Finds jobs that were lost, ended twice or otherwise than was said, or outlived their time. */
export function lostJobs({ created, endings, books }: JobHistory): Findings {
  if ("unseen" in books) return notSaid(books);
  const rowsOf = grouped(books.history);
  return onlyViolations([
    ...created
      .filter(({ id, creator }) => books.jobs.get(id)?.creator !== creator)
      .map(({ id, creator }) => `${id} was taken from ${creator}, and is not there`),
    ...endings
      .filter(({ id, status }) => books.jobs.get(id)?.status !== status)
      .map(({ id, status }) => `${id} was ${status}, and is ${books.jobs.get(id)?.status}`),
    ...[...books.jobs.values()].flatMap((job) => strayed(job, rowsOf.get(job.id) ?? [])),
    ...overdueIn(books).map(
      ({ id, status, endsAt }) => `${id} is ${status} still: its time was over at ${endsAt}`,
    ),
  ]);
}

function notSaid({ unseen }: Unseen): Findings {
  return { violations: [], unknown: [`no node said what it holds of jobs (${unseen})`] };
}

/** @param rows the job's history, in order */
function strayed({ id, status, events }: Job, rows: readonly Happening[]): readonly string[] {
  const ends = rows.filter(({ to }) => final.has(to)).length;
  const isWhole =
    rows.length === events && rows.every(({ from }, at) => from === (rows[at - 1]?.to ?? null));
  const last = rows.at(-1)?.to;
  return [
    ...(isWhole ? [] : [`${id} has gaps in its history of ${events} rows`]),
    ...(last === status ? [] : [`${id} is ${status}, and was last said to be ${last}`]),
    ...(ends === (final.has(status) ? 1 : 0)
      ? []
      : [`${id} is ${status}, and ended ${ends} times`]),
  ];
}

/** Each claim must have a higher fence than those before, and only the last one's result counts. */
export function fenceFaults({ claims, submissions }: JobHistory): readonly string[] {
  const taken = Map.groupBy(submissions, ({ job }) => job);
  return [
    ...flagFaults(claims.map(({ job, fence, ...at }) => ({ ...at, flag: job, version: fence }))),
    ...[...taken]
      .filter(([, submissions]) => submissions.length > 1)
      .map(
        ([job, submissions]) =>
          `${job} was submitted under ${submissions.map(({ fence }) => fence).join(" and ")}`,
      ),
    ...submissions.flatMap(({ job, fence, invoked }) => {
      const newer = claims.find(
        (claim) => claim.job === job && claim.fence > fence && claim.returned < invoked,
      );
      return newer === undefined
        ? []
        : [`${job} was submitted under ${fence}, after ${newer.fence} was given`];
    }),
  ];
}

/** Reputations, earnings and totals must agree with the histories. */
export function bookFaults({ books }: JobHistory): Findings {
  if ("unseen" in books) return notSaid(books);
  const [jobs, rows] = [[...books.jobs.values()], [...books.history.values()]];
  const changesOf = grouped(books.changes);
  const counts = {
    jobs: jobs.length,
    attempts: rows.filter(({ event }) => event === "claimed").length,
    disputes: rows.filter(({ event }) => event === "disputed").length,
    ...Object.fromEntries(
      [...Map.groupBy(jobs, ({ status }) => status)].map(([status, group]) => [
        status,
        group.length,
      ]),
    ),
  };
  const { byStatus, ...sums } = books.totals ?? { byStatus: {} };
  const reported: Readonly<Record<string, unknown>> = { ...sums, ...byStatus };
  return onlyViolations([
    ...Object.entries(counts)
      .filter(([name, count]) => (reported[name] ?? 0) !== count)
      .map(([name, count]) => `the totals say ${reported[name]} for ${name}, the history ${count}`),
    ...[...books.workers.values()].flatMap((worker) => {
      const changes = changesOf.get(worker.address) ?? [];
      const score = changes.reduce((sum, { delta }) => sum + delta, 0);
      const done = jobs.filter(
        (job) => job.worker === worker.address && job.status === "confirmed",
      ).length;
      const { address, reputation, jobsCompleted } = worker;
      return [
        ...(score === reputation
          ? []
          : [`${address} has the reputation ${reputation}, by its history ${score}`]),
        ...(done === jobsCompleted
          ? []
          : [`${address} is said to have done ${jobsCompleted} jobs, and did ${done}`]),
      ];
    }),
  ]);
}

/** Groups rows by the part of the key before the number. */
function grouped<Row>(rows: ReadonlyMap<string, Row>): ReadonlyMap<string, readonly Row[]> {
  const all = [...rows].sort(([a], [b]) => (a < b ? -1 : 1));
  const groups = Map.groupBy(all, ([id]) => id.slice(0, id.lastIndexOf("/")));
  return new Map([...groups].map(([id, group]) => [id, group.map(([, row]) => row)]));
}
