import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type Event,
  isFinal,
  listPastWorkers,
  nextJobState,
} from "../../../../node/src/optional/jobs/lifecycle.ts";
import type { Job } from "../../../../node/src/optional/jobs/schema.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { aJob } from "./aJob.ts";
import {
  ann,
  annsAddress,
  bob,
  createCid,
  createKey,
  createMarket,
  creator,
  jobDescription,
  type Market,
} from "./market.ts";

const right = { result: [createCid("r")], exitCode: 0 };

/** One worker after another gets the job and reports its result, until the job ends or is submitted. */
function runJob(
  replication: number,
  submissions: readonly (readonly [string, Partial<Event>])[],
  nowMs = 0,
): Job {
  let job = aJob({ worker: null, fence: null, replication });
  for (const [worker, submission] of submissions) {
    if (job.status !== "open") break;
    expect(listPastWorkers(job)).not.toContain(worker);
    const completed = { kind: "completed", ...right, isVerified: false, ...submission } as Event;
    for (const event of [
      { kind: "claimed", worker, fence: 1, isProven: true } as const,
      completed,
    ]) {
      job = nextJobState(job, event, { nowMs, term: 1, chainNow: 0 }) ?? expect.unreachable();
    }
  }
  return job;
}

const wrong = fc.oneof(
  fc.record({ result: fc.constant([createCid("w")]) }),
  fc.record({ result: fc.constant([]), output: fc.string() }),
  fc.record({ exitCode: fc.integer({ min: 1 }) }),
);

test("a single worker with a wrong result is never paid, in any order of results", async () => {
  const position = fc.nat(3);
  await fc.assert(
    fc.property(fc.integer({ min: 2, max: 3 }), position, wrong, (replication, liar, lie) => {
      const submissions = ["0xa", "0xb", "0xc", "0xd"].map(
        (worker, nth) => [worker, nth === liar ? lie : {}] as const,
      );
      const job = runJob(replication, submissions);
      expect(job).toMatchObject({ status: "submitted", ...right });
      expect(job.worker).not.toBe(submissions[liar]?.[0]);
    }),
  );
});

test("the first and second agreeing workers are equally likely to be paid", () => {
  const both = [
    ["0xa", {}],
    ["0xb", {}],
  ] as const;
  const paid = Array.from({ length: 1_000 }, (_, nowMs) => runJob(2, both, nowMs).worker);
  const share = paid.filter((worker) => worker === "0xa").length / paid.length;
  expect(share).toBeCloseTo(0.5, 1);
});

test("printed output is compared only if there are no result files", () => {
  const both = (one: object, other: object) =>
    runJob(2, [
      ["0xa", one],
      ["0xb", other],
    ]).status;
  expect(both({ output: "at 1:00" }, { output: "at 2:00" })).toBe("submitted");
  expect(both({ result: [], output: "42" }, { result: [], output: "43" })).toBe("open");
});

test("a verified worker's result needs no confirmation", () => {
  expect(runJob(3, [["0xa", { isVerified: true }]])).toMatchObject({ status: "submitted" });
});

test("a job whose results never agree fails with the reason", () => {
  const submissions = ["0xa", "0xb", "0xc", "0xd"].map(
    (worker) => [worker, { result: [], output: worker }] as const,
  );
  const job = runJob(2, submissions);
  expect(isFinal(job)).toBe(true);
  expect(job).toMatchObject({
    status: "failed",
    result: [],
    lastError: expect.stringContaining("no 2"),
  });
});

const carl = createKey("ca");
const [bobAddress, carlAddress] = [signerAddress(bob), signerAddress(carl)];

function submit({ say }: Market, key: string, id: string, letter: string) {
  const { fence } = say(key, `POST /api/v1/jobs/${id}/claim`).body as { fence: number };
  const submission = { fence, result: [createCid(letter)], exitCode: 0, output: letter };
  return say(key, `POST /api/v1/jobs/${id}/complete`, submission).body;
}

test("one of the agreeing workers is paid, all of them gain reputation, and workers that disagree lose reputation", async () => {
  const market = createMarket();
  for (const key of [ann, bob, carl]) market.register(key);
  const id = market.create({ replication: 2 });
  expect(submit(market, ann, id, "w")).toMatchObject({
    status: "open",
    submittedBy: [annsAddress],
  });
  expect(JSON.stringify(market.get(`/api/v1/jobs/${id}`))).not.toContain(createCid("w"));
  expect(market.call(`GET /api/v1/jobs/${id}/output`).status).toBe(404);
  expect(market.say(ann, `POST /api/v1/jobs/${id}/claim`).body).toMatchObject({
    code: "job.unfit",
  });
  submit(market, bob, id, "r");
  // Time passes, and the plan still has a worker to offer the job to.
  await market.cluster.advance(1_000);
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({
    status: "assigned",
    worker: carlAddress,
  });
  const submitted = submit(market, carl, id, "r") as Job;
  expect(submitted).toMatchObject({ status: "submitted", result: [createCid("r")] });
  expect([bobAddress, carlAddress]).toContain(submitted.worker);
  market.say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 });
  const scores = [annsAddress, bobAddress, carlAddress].map(
    (worker) => (market.get(`/api/v1/workers/${worker}`) as { reputation: number }).reputation,
  );
  expect(scores).toEqual([485, 520, 520]);
});

test("a job with a provider cannot have replication", () => {
  const market = createMarket();
  const request = { ...jobDescription, replication: 2, provider: annsAddress };
  const { status, body } = market.say(creator, "POST /api/v1/jobs", request);
  expect(status).toBe(400);
  expect(JSON.stringify(body)).toContain("one worker can't agree with itself");
});
