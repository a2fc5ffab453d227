/** Checks that the job market kept its guarantees to creators and workers, and that its records are consistent. */
import type { HistoryEntry, Job } from "../../../../node/src/optional/jobs/schema.ts";
import type { Totals } from "../../../../node/src/optional/jobs/totals.ts";
import type { Change, Worker } from "../../../../node/src/optional/market/workers.ts";
import {
  type Findings,
  type JobEvidence,
  onlyViolations,
} from "../../../lab/chaos/judge/findings.ts";
import { findFlagViolations } from "../../../lab/chaos/judge/flagHistory.ts";
import type { Unobserved } from "../../../lab/clusterUnderTest.ts";

/** An acknowledged claim, or a result that was accepted under a claim. Times are in nanoseconds since the run began. */
export type JobClaim = {
  readonly job: string;
  readonly fence: number;
  readonly invoked: number;
  readonly returned: number;
};

/** The cluster's records at one moment. */
export type JobRecords = {
  /** The chain's clock, in seconds. */
  readonly chainNow: number;
  readonly nowMs: number;
  readonly totals: Totals | null;
  readonly jobs: ReadonlyMap<string, Job>;
  /** Keyed by job id and entry number. `changes` is keyed by worker address and entry number. */
  readonly history: ReadonlyMap<string, HistoryEntry>;
  readonly workers: ReadonlyMap<string, Worker>;
  readonly changes: ReadonlyMap<string, Change>;
};

/** The responses that clients got, and the cluster's records at the end. */
export type JobHistory = {
  readonly created: readonly Pick<Job, "id" | "creator">[];
  readonly claims: readonly JobClaim[];
  readonly submissions: readonly JobClaim[];
  /** The final statuses of jobs, as reported to clients. */
  readonly endings: readonly { readonly id: string; readonly status: string }[];
  /** The cluster's job records at the end of the run. */
  readonly books: JobRecords | Unobserved;
};

const finalStatuses: ReadonlySet<string> = new Set(["confirmed", "cancelled", "failed", "expired"]);

export function toJobEvidence(jobs: JobHistory): JobEvidence {
  const books = "unseen" in jobs.books ? null : jobs.books;
  return {
    checks: [
      ["each job ends once, in its time", `${jobs.created.length} jobs`, checkJobEndings(jobs)],
      [
        "claims get higher fences",
        `${jobs.claims.length} claims`,
        onlyViolations(findFenceViolations(jobs)),
      ],
      [
        "reputation and totals equal the history",
        `${books?.history.size ?? 0} rows`,
        checkJobTotals(jobs),
      ],
    ],
    records: {
      jobs: [...(books?.jobs.values() ?? [])],
      jobHistory: [...(books?.history ?? [])].map(([id, row]) => ({ id, ...row })),
      claims: jobs.claims,
    },
  };
}

/** Finds unfinished jobs whose deadline or lease has expired. */
export function findOverdueJobs({ jobs, chainNow, nowMs }: JobRecords): readonly Job[] {
  return [...jobs.values()].filter(({ status, endsAt, leaseEndsMs }) => {
    const isLeaseExpired = leaseEndsMs !== null && leaseEndsMs <= nowMs;
    return !finalStatuses.has(status) && (endsAt <= chainNow || isLeaseExpired);
  });
}

/** Finds jobs that were lost, ended twice, ended differently than reported, or outlived their deadline. */
export function checkJobEndings({ created, endings, books }: JobHistory): Findings {
  if ("unseen" in books) return unobservedFindings(books);
  const rowsByJob = groupRows(books.history);
  return onlyViolations([
    ...created
      .filter(({ id, creator }) => books.jobs.get(id)?.creator !== creator)
      .map(({ id, creator }) => `${id} was accepted from ${creator}, but is missing`),
    ...endings
      .filter(({ id, status }) => books.jobs.get(id)?.status !== status)
      .map(
        ({ id, status }) => `${id} was reported as ${status}, but is ${books.jobs.get(id)?.status}`,
      ),
    ...[...books.jobs.values()].flatMap((job) => checkJobHistory(job, rowsByJob.get(job.id) ?? [])),
    ...findOverdueJobs(books).map(
      ({ id, status, endsAt }) =>
        `${id} is still ${status}, although it is overdue: its deadline is ${endsAt}`,
    ),
  ]);
}

function unobservedFindings({ unseen }: Unobserved): Findings {
  return { violations: [], unknown: [`no node returned its job records (${unseen})`] };
}

/** @param rows the job's history, in order */
function checkJobHistory(
  { id, status, events }: Job,
  rows: readonly HistoryEntry[],
): readonly string[] {
  const finalEntryCount = rows.filter(({ to }) => finalStatuses.has(to)).length;
  const isComplete =
    rows.length === events &&
    rows.every(({ from }, index) => from === (rows[index - 1]?.to ?? null));
  const last = rows.at(-1)?.to;
  return [
    ...(isComplete ? [] : [`${id} has gaps in its history of ${events} rows`]),
    ...(last === status ? [] : [`${id} is ${status}, but its history ends with ${last}`]),
    ...(finalEntryCount === (finalStatuses.has(status) ? 1 : 0)
      ? []
      : [`${id} is ${status}, and ended ${finalEntryCount} times`]),
  ];
}

/**
 * Each claim of a job must have a higher fence than the earlier claims, and only the last claim's result may be
 * accepted.
 */
export function findFenceViolations({ claims, submissions }: JobHistory): readonly string[] {
  const submissionsByJob = Map.groupBy(submissions, ({ job }) => job);
  return [
    ...findFlagViolations(
      claims.map(({ job, fence, ...times }) => ({ ...times, flag: job, version: fence })),
    ),
    ...[...submissionsByJob]
      .filter(([, submissions]) => submissions.length > 1)
      .map(
        ([job, submissions]) =>
          `${job} was submitted with the fencing tokens ${submissions.map(({ fence }) => fence).join(" and ")}`,
      ),
    ...submissions.flatMap(({ job, fence, invoked }) => {
      const newer = claims.find(
        (claim) => claim.job === job && claim.fence > fence && claim.returned < invoked,
      );
      return newer === undefined
        ? []
        : [`${job} was submitted with the fencing token ${fence}, after ${newer.fence} was issued`];
    }),
  ];
}

/** Reputations, earnings and totals must agree with the histories. */
export function checkJobTotals({ books }: JobHistory): Findings {
  if ("unseen" in books) return unobservedFindings(books);
  const [jobs, rows] = [[...books.jobs.values()], [...books.history.values()]];
  const changesByWorker = groupRows(books.changes);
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
      .map(
        ([name, count]) =>
          `the total for ${name} is ${reported[name]}, but the history has ${count}`,
      ),
    ...[...books.workers.values()].flatMap((worker) => {
      const changes = changesByWorker.get(worker.address) ?? [];
      const score = changes.reduce((sum, { delta }) => sum + delta, 0);
      const confirmedCount = jobs.filter(
        (job) => job.worker === worker.address && job.status === "confirmed",
      ).length;
      const { address, reputation, jobsCompleted } = worker;
      return [
        ...(score === reputation
          ? []
          : [`${address} has the reputation ${reputation}, but its history adds up to ${score}`]),
        ...(confirmedCount === jobsCompleted
          ? []
          : [
              `${address} is recorded with ${jobsCompleted} completed jobs, but completed ${confirmedCount}`,
            ]),
      ];
    }),
  ]);
}

/** Groups rows by the part of the key before the entry number. */
function groupRows<Row>(rows: ReadonlyMap<string, Row>): ReadonlyMap<string, readonly Row[]> {
  const sortedRows = [...rows].sort(([a], [b]) => (a < b ? -1 : 1));
  const groups = Map.groupBy(sortedRows, ([id]) => id.slice(0, id.lastIndexOf("/")));
  return new Map([...groups].map(([id, group]) => [id, group.map(([, row]) => row)]));
}
