import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { HistoryEntry, Job } from "../../../../node/src/optional/jobs/schema.ts";
import { addToTotals, noTotals, toOverview } from "../../../../node/src/optional/jobs/totals.ts";
import type { Change, Worker } from "../../../../node/src/optional/market/workers.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { createKey, createMarket, creator, type Market } from "./market.ts";

const keys = ["a1", "b0", "d4"].map(createKey);
const final = ["confirmed", "cancelled", "failed", "expired"];

/** What anybody may do at any time, sensible or not. `worker` and `job` are positions. */
const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("create" as const),
      replication: fc.integer({ min: 1, max: 2 }),
    }),
  },
  {
    weight: 12,
    arbitrary: fc.record({
      kind: fc.constantFrom(...(["claim", "claim", "heartbeat", "complete", "complete"] as const)),
      worker: fc.nat(2),
      job: fc.nat(3),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constantFrom("fail" as const, "release" as const, "staleComplete" as const),
      worker: fc.nat(2),
      job: fc.nat(3),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constantFrom("confirm" as const, "dispute" as const, "cancel" as const),
      job: fc.nat(3),
      quality: fc.nat(100),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant("hostTime" as const), ms: fc.nat(40_000) }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("chainTime" as const), s: fc.nat(150) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("killLeader" as const) }) },
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

function createWorld() {
  const market = createMarket();
  const ids: string[] = [];
  const fences = new Map<string, number>();
  /** The job that each worker claimed last. */
  const held = new Map<number, string>();
  const submitted: string[] = [];
  let chainNow = 1_000;
  for (const key of keys) market.register(key);

  return {
    market,
    async take(action: Step) {
      if (action.kind === "create") {
        const { replication } = action;
        ids.push(market.create({ deadline: chainNow + 500, replication }));
      } else if (action.kind === "hostTime") await market.cluster.advance(action.ms);
      else if (action.kind === "killLeader") market.cluster.killLeader();
      else if (action.kind === "chainTime") {
        chainNow += action.s;
        market.tellTime(chainNow);
      } else {
        const id = ids[action.job % Math.max(1, ids.length)] ?? "";
        if ("worker" in action)
          work(action, action.kind === "claim" ? id : (held.get(action.worker) ?? id));
        else {
          const isCancelled = action.kind === "cancel";
          const about = isCancelled ? id : (submitted.at(-1) ?? id);
          const body = isCancelled ? {} : { quality: action.quality };
          market.say(creator, `POST /api/v1/jobs/${about}/${action.kind}`, body);
        }
      }
    },
  };

  function work({ kind, worker }: Extract<Step, { worker: number }>, id: string): void {
    const key = keys[worker] ?? "";
    const name = `${id} ${worker}`;
    const fence = (fences.get(name) ?? 0) - (kind === "staleComplete" ? 1 : 0);
    const bodies = {
      claim: {},
      heartbeat: { fence, state: "running" },
      complete: { fence, result: [], exitCode: 0 },
      staleComplete: { fence: Math.max(0, fence), result: [], exitCode: 0 },
      fail: { fence, error: "broken" },
      release: { fence },
    };
    const route = kind === "staleComplete" ? "complete" : kind;
    const { status, body } = market.say(key, `POST /api/v1/jobs/${id}/${route}`, bodies[kind]);
    if (kind === "staleComplete") expect(status).toBe(409);
    if (kind === "complete" && status === 200) submitted.push(id);
    if (kind !== "claim" || status !== 200) return;
    fences.set(name, (body as { fence: number }).fence);
    held.set(worker, id);
  }
}

test("every job ends once and the totals agree, after any sequence of calls", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), async (steps) => {
      const { market, take } = createWorld();
      await take({ kind: "create", replication: 1 });
      for (const each of steps) await take(each);
      // Everybody is gone. Only the clocks go on: past deadlines, then reviews, then disputes.
      for (const seconds of [100_000, 200_000, 300_000]) {
        market.tellTime(seconds);
        await market.cluster.advance(61_000);
      }
      check(market);
    }),
    { numRuns: 30 },
  );
});

function check({ get }: Market): void {
  const jobs = get("/api/v1/jobs", { limit: "200" }) as (Job & { submittedBy: string[] })[];
  const workers = keys.map((key) => get(`/api/v1/workers/${signerAddress(key)}`) as Worker);
  const rows: HistoryEntry[] = [];
  let totals = noTotals;
  for (const job of jobs) {
    const history = get(`/api/v1/jobs/${job.id}/events`) as HistoryEntry[];
    expect(history.filter(({ to }) => final.includes(to))).toHaveLength(1);
    expect(history.at(-1)?.to).toBe(job.status);
    for (const row of history) totals = addToTotals(totals, row, job);
    rows.push(...history);
  }
  expect(get("/api/v1/jobs/stats/overview")).toMatchObject(toOverview(totals));
  for (const { address, reputation, jobsCompleted, jobsFailed, active } of workers) {
    const changes = get(`/api/v1/workers/${address}/reputation-history`) as Change[];
    expect(changes.reduce((sum, { delta }) => sum + delta, 0)).toBe(reputation);
    // All of them had the same result.
    const done = jobs.filter(
      (job) => job.status === "confirmed" && job.submittedBy.includes(address),
    );
    expect(jobsCompleted).toBe(done.length);
    // Each failed attempt of each job counts at most once.
    const failed = jobs.flatMap(({ failedBy }) => failedBy.filter((by) => by === address));
    // New keys that gave a job back do not get it again either.
    const released = rows.filter((row) => row.event === "released" && row.worker === address);
    expect(failed.length).toBeLessThanOrEqual(jobsFailed + released.length);
    expect(active).toBe(false);
  }
}
