import { expect, test } from "vitest";
import type { HistoryEntry, Job } from "../../../../../node/src/optional/jobs/schema.ts";
import { noTotals } from "../../../../../node/src/optional/jobs/totals.ts";
import type { Change, Worker } from "../../../../../node/src/optional/market/workers.ts";
import {
  checkJobEndings,
  checkJobTotals,
  findFenceViolations,
  type JobClaim,
  type JobHistory,
  type JobRecords,
  toJobEvidence,
} from "../../../../../scripts/optional/jobs/chaos/jobHistory.ts";

const emptyJobRecords: JobRecords = {
  chainNow: 0,
  nowMs: 0,
  totals: null,
  jobs: new Map(),
  history: new Map(),
  workers: new Map(),
  changes: new Map(),
};

const [creator, worker] = ["0xc1", "0xa1"];
const claim = (fence: number, invoked: number, job = "j1"): JobClaim => {
  return { job, fence, invoked, returned: invoked + 1 };
};
const row = (from: string | null, to: string, event: string) =>
  ({ from, to, event, worker }) as HistoryEntry;
const job = (overrides: Partial<Job>) =>
  ({ id: "j1", creator, worker, endsAt: 20, leaseEndsMs: null, events: 2, ...overrides }) as Job;

/** One finished job, and one that waits. */
const records: JobRecords = {
  ...emptyJobRecords,
  chainNow: 10,
  nowMs: 10_000,
  totals: { ...noTotals, jobs: 2, attempts: 1, byStatus: { confirmed: 1, open: 1 } },
  jobs: new Map([
    ["j1", job({ status: "confirmed" })],
    ["j2", job({ id: "j2", status: "open", worker: null, events: 1 })],
  ]),
  history: new Map([
    ["j1/000001", row(null, "running", "claimed")],
    ["j1/000002", row("running", "confirmed", "confirmed")],
    ["j2/000001", row(null, "open", "created")],
  ]),
  workers: new Map([[worker, { address: worker, reputation: 520, jobsCompleted: 1 } as Worker]]),
  changes: new Map([
    [`${worker}/1`, { delta: 500 } as Change],
    [`${worker}/2`, { delta: 20 } as Change],
  ]),
};
const validHistory: JobHistory = {
  created: [{ id: "j1", creator }],
  claims: [claim(7, 0)],
  submissions: [claim(7, 2)],
  endings: [{ id: "j1", status: "confirmed" }],
  books: records,
};

const withRecords = (overrides: Partial<JobRecords>): JobHistory => {
  return { ...validHistory, books: { ...records, ...overrides } };
};
const withRow = (id: string, entry: HistoryEntry) =>
  withRecords({ history: new Map([...records.history, [id, entry]]) });

const noFindings = { violations: [], unknown: [] };

test("a correct job history passes all checks", () => {
  expect(checkJobEndings(validHistory)).toEqual(noFindings);
  expect(checkJobTotals(validHistory)).toEqual(noFindings);
  expect(findFenceViolations(validHistory)).toEqual([]);
});

test("a lost job or a changed final status is a violation", () => {
  const lost = { ...validHistory, created: [{ id: "j3", creator }] };
  expect(checkJobEndings(lost).violations).toEqual(["j3 was accepted from 0xc1, but is missing"]);
  const other = { ...validHistory, endings: [{ id: "j1", status: "failed" }] };
  expect(checkJobEndings(other).violations).toEqual([
    "j1 was reported as failed, but is confirmed",
  ]);
});

test("a job that ends twice or has gaps in its history is a violation", () => {
  const twice = withRow("j1/000001", row(null, "running", "claimed"));
  const ended = withRow("j1/000001", row(null, "confirmed", "confirmed"));
  expect(checkJobEndings(twice).violations).toEqual([]);
  expect(checkJobEndings(ended).violations).toEqual([
    "j1 has gaps in its history of 2 rows",
    "j1 is confirmed, and ended 2 times",
  ]);
});

test("a job past its deadline or a claim past its lease is a violation", () => {
  expect(checkJobEndings(withRecords({ chainNow: 20 })).violations).toEqual([
    "j2 is still open, although it is overdue: its deadline is 20",
  ]);
  const silent = job({ id: "j2", status: "open", events: 1, leaseEndsMs: 9_000 });
  const jobs = new Map([...records.jobs, ["j2", silent]]);
  expect(checkJobEndings(withRecords({ jobs })).violations).toHaveLength(1);
});

test("the job checks are unknown if no node returns its records", () => {
  const silent = { ...validHistory, books: { unseen: "node1: client.timeout" } };
  const unknown = ["no node returned its job records (node1: client.timeout)"];
  expect(checkJobEndings(silent)).toEqual({ violations: [], unknown });
  expect(checkJobTotals(silent)).toEqual({ violations: [], unknown });
});

test("fencing tokens must increase, and only a result with the latest token counts", () => {
  expect(
    findFenceViolations({ ...validHistory, claims: [claim(7, 0), claim(6, 5)], submissions: [] }),
  ).toEqual(["j1 had version 7 before version 6 was requested"]);
  const late = { ...validHistory, claims: [claim(7, 0), claim(9, 2)], submissions: [claim(7, 5)] };
  expect(findFenceViolations(late)).toEqual([
    "j1 was submitted with the fencing token 7, after 9 was issued",
  ]);
  const twice = { ...validHistory, submissions: [claim(7, 2), claim(7, 5)] };
  expect(findFenceViolations(twice)).toEqual(["j1 was submitted with the fencing tokens 7 and 7"]);
});

test("reputation, completed jobs and totals must match the histories", () => {
  const entry = { address: worker, reputation: 540, jobsCompleted: 2 } as Worker;
  expect(checkJobTotals(withRecords({ workers: new Map([[worker, entry]]) })).violations).toEqual([
    "0xa1 has the reputation 540, but its history adds up to 520",
    "0xa1 is recorded with 2 completed jobs, but completed 1",
  ]);
  expect(
    checkJobTotals(withRecords({ totals: { ...noTotals, jobs: 2, attempts: 1 } })).violations,
  ).toEqual([
    "the total for confirmed is undefined, but the history has 1",
    "the total for open is undefined, but the history has 1",
  ]);
});

test("the evidence of a run has the market's three checks, and the records for its files", () => {
  const claims = [claim(2, 0), claim(1, 5)];
  const evidence = toJobEvidence({
    created: [],
    claims,
    submissions: [],
    endings: [],
    books: records,
  });
  expect(evidence.checks.map(([, , { violations }]) => violations.length > 0)).toEqual([
    false,
    true,
    false,
  ]);
  expect(evidence.records).toMatchObject({ jobs: [...records.jobs.values()], claims });
});
