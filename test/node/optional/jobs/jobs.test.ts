import { expect, test } from "vitest";
import type { Job } from "../../../../node/src/optional/jobs/schema.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import {
  ann,
  annsAddress,
  bob,
  bobsAddress,
  createCid,
  createKey,
  createMarket,
  creator,
  type Market,
} from "./market.ts";

type Claimed = { readonly fence: number };
const claim = (market: Market, key: string, id: string) =>
  (market.say(key, `POST /api/v1/jobs/${id}/claim`).body as Claimed).fence;
const done = { result: [createCid("r")], exitCode: 0, output: "42" };
const getReputation = ({ get }: Market, worker: string) =>
  (get(`/api/v1/workers/${worker}`) as { reputation: number }).reputation;

test("a job is offered to a worker automatically, and is confirmed and counted once", async () => {
  const market = createMarket();
  const { say, get, cluster } = market;
  market.register(ann);
  const id = market.create();
  expect(get("/api/v1/jobs/available")).toMatchObject([{ id }]);
  await cluster.advance(1_000);
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "assigned", worker: annsAddress });
  expect(get("/api/v1/jobs/available", { worker: annsAddress })).toMatchObject([{ id }]);
  expect(get("/api/v1/jobs/available")).toEqual([]);
  expect(say(bob, `POST /api/v1/jobs/${id}/claim`).status).toBe(404);
  market.register(bob);
  expect(say(bob, `POST /api/v1/jobs/${id}/claim`).body).toMatchObject({ code: "job.taken" });

  const claimed = say(ann, `POST /api/v1/jobs/${id}/claim`).body as Claimed;
  expect(claimed).toMatchObject({ leaseMs: 30_000, job: { id, env: null } });
  const { fence } = claimed;
  const beat = { fence, state: "running", progress: 40 };
  expect(say(ann, `POST /api/v1/jobs/${id}/heartbeat`, beat).body).toEqual({
    leaseMs: 30_000,
    wanted: "run",
  });
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "running", progress: 40 });
  expect(say(ann, `POST /api/v1/jobs/${id}/complete`, { fence, ...done }).status).toBe(200);
  expect(get(`/api/v1/jobs/${id}/output`)).toEqual({ output: "42" });
  expect(say(ann, `POST /api/v1/jobs/${id}/confirm`, { quality: 100 }).status).toBe(403);
  expect(say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 }).status).toBe(200);
  expect(say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 }).body).toMatchObject({
    code: "job.state",
    state: "confirmed",
  });
  expect(get(`/api/v1/workers/${annsAddress}`)).toMatchObject({
    reputation: 520,
    jobsCompleted: 1,
  });
  expect(get("/api/v1/jobs/stats/overview")).toMatchObject({
    jobs: 1,
    attempts: 1,
    byStatus: { open: 0, confirmed: 1 },
    confirmedShare: 1,
  });
  const events = get(`/api/v1/jobs/${id}/events`) as { event: string }[];
  expect(events.map(({ event }) => event)).toEqual([
    ...["created", "offered", "claimed", "started", "completed", "confirmed"],
  ]);
});

test("one scheduling round assigns at most a hundred jobs, and the rest are assigned in the next round", async () => {
  const market = createMarket();
  const ids = Array.from({ length: 110 }, () => market.create());
  market.register(ann, { cpu: 4_096, memoryMb: 4_000_000 });
  market.call(`POST /api/v1/workers/${annsAddress}/verify`);
  const assigned = () =>
    (market.get("/api/v1/jobs/stats/overview") as { byStatus: { assigned: number } }).byStatus
      .assigned;
  await market.cluster.advance(1_000);
  expect(assigned()).toBe(100);
  await market.cluster.advance(2_000);
  expect(assigned()).toBe(ids.length);
});

test("jobs that no worker can take do not block others", async () => {
  const market = createMarket();
  market.register(ann);
  const verifiedOnly = { cpu: 1, memoryMb: 512, verifiedOnly: true };
  for (let at = 0; at < 150; at += 1) market.create({ requirements: verifiedOnly });
  const id = market.create();
  for (let polls = 0; polls < 100; polls += 1) {
    if ((market.get(`/api/v1/jobs/${id}`) as Job).status === "assigned") return;
    await market.cluster.advance(2_000);
    market.say(ann, "POST /api/v1/workers/heartbeat");
  }
  expect.unreachable("it was offered to nobody");
});

test("a worker with a minimum reward gets no unpaid jobs", async () => {
  const market = createMarket();
  const capabilities = { cpu: 2, memoryMb: 2_048, docker: false, wasm: true };
  const register = (minReward: string) =>
    market.say(ann, "POST /api/v1/workers/register", { capabilities, minReward });
  const id = market.create();
  register("1");
  await market.cluster.advance(1_000);
  expect(market.say(ann, `POST /api/v1/jobs/${id}/claim`).body).toMatchObject({
    code: "job.unfit",
    detail: expect.stringContaining("does it for its reward"),
  });
  register("0");
  await market.cluster.advance(1_000);
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "assigned" });
});

test("a worker's latency is the time that it takes to claim offers", async () => {
  const market = createMarket();
  market.register(ann);
  for (const [waitMs, latencyMs] of [
    [400, 400],
    [200, 300],
  ] as const) {
    const id = market.create();
    await market.cluster.advance(1_000);
    const { leaseEndsMs, status } = market.get(`/api/v1/jobs/${id}`) as Job;
    expect(status).toBe("assigned");
    const offeredMs = (leaseEndsMs ?? 0) - 30_000;
    await market.cluster.advance(offeredMs + waitMs - market.cluster.now());
    const fence = claim(market, ann, id);
    expect(market.get(`/api/v1/workers/${annsAddress}`)).toMatchObject({ latencyMs });
    market.say(ann, `POST /api/v1/jobs/${id}/complete`, { fence, ...done });
    market.say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 });
  }
});

test("a worker that disappears loses the job to another worker, and its old fencing token is refused", async () => {
  const market = createMarket();
  const { say, get, cluster } = market;
  market.register(ann);
  const id = market.create();
  const fence = claim(market, ann, id);
  await cluster.advance(30_000);
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "open", attempt: 1, worker: null });
  const late = say(ann, `POST /api/v1/jobs/${id}/complete`, { fence, ...done });
  expect(late).toMatchObject({ status: 409, body: { code: "fence.old" } });
  expect(getReputation(market, annsAddress)).toBe(475);

  market.register(bob);
  await cluster.advance(1_000);
  const again = claim(market, bob, id);
  expect(again).toBeGreaterThan(fence);
  expect(say(ann, `POST /api/v1/jobs/${id}/heartbeat`, { fence }).status).toBe(409);
  say(bob, `POST /api/v1/jobs/${id}/complete`, { fence: again, ...done });
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({
    status: "submitted",
    worker: bobsAddress,
    lastError: expect.stringContaining("silent"),
  });
  expect(get(`/api/v1/workers/${annsAddress}/jobs`)).toMatchObject([{ id }]);
});

test("a worker that restarts may claim its job once more, but is not offered the job", async () => {
  const market = createMarket();
  market.register(ann);
  const id = market.create();
  const fence = claim(market, ann, id);
  await market.cluster.advance(30_000);
  market.register(ann);
  await market.cluster.advance(1_000);
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "open" });
  expect(market.get("/api/v1/jobs/available", { worker: annsAddress })).toMatchObject([{ id }]);
  expect(claim(market, ann, id)).toBeGreaterThan(fence);
  await market.cluster.advance(30_000);
  market.register(ann);
  const third = market.say(ann, `POST /api/v1/jobs/${id}/claim`);
  expect(third.body).toMatchObject({ code: "job.unfit" });
});

test("a worker loses neither its job nor reputation for time in which the cluster could not serve", async () => {
  const market = createMarket();
  market.register(ann);
  const id = market.create();
  const fence = claim(market, ann, id);
  await market.cluster.advance(10_000);
  market.cluster.simulateOutage(60_000);
  await market.cluster.advance(19_000);
  expect(market.get(`/api/v1/workers/${annsAddress}`)).toMatchObject({ active: true });
  const beat = { fence, state: "running" };
  expect(market.say(ann, `POST /api/v1/jobs/${id}/heartbeat`, beat).status).toBe(200);
  expect(getReputation(market, annsAddress)).toBe(500);

  // A worker that is silent between the outages too is gone.
  for (let count = 0; count < 31; count += 1) {
    market.cluster.simulateOutage(2_000);
    market.cluster.killLeader();
    await market.cluster.advance(1_000);
  }
  expect(market.get(`/api/v1/workers/${annsAddress}`)).toMatchObject({ active: false });
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "open" });
  expect(getReputation(market, annsAddress)).toBe(475);
});

test("a job fails after three failed attempts, and reports the last error", () => {
  const market = createMarket();
  const id = market.create();
  for (const [nth, key] of [ann, bob, creator].entries()) {
    market.register(key);
    market.call(`POST /api/v1/workers/${signerAddress(key)}/verify`);
    const fence = claim(market, key, id);
    market.say(key, `POST /api/v1/jobs/${id}/fail`, { fence, error: `broken ${nth}` });
  }
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({
    status: "failed",
    attempt: 3,
    lastError: "broken 2",
  });
});

test.each([
  ["a result is confirmed if its creator does not review it in time", [], "confirmed", 500],
  ["a disputed job fails without blame if no arbiter decides", ["dispute"], "failed", 500],
] as const)("%s", async (_, calls, status, score) => {
  const market = createMarket();
  market.register(ann);
  const id = market.create({ reviewSeconds: 60 });
  market.say(ann, `POST /api/v1/jobs/${id}/complete`, { fence: claim(market, ann, id), ...done });
  for (const call of calls) {
    market.say(creator, `POST /api/v1/jobs/${id}/${call}`, { quality: 0 });
  }
  // The clocks of hosts do not count.
  await market.cluster.advance(3_600_000);
  expect(market.get(`/api/v1/jobs/${id}`)).not.toMatchObject({ status });
  market.tellTime(1_000 + 60 + calls.length * 43_200);
  await market.cluster.advance(60_000);
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status });
  expect(getReputation(market, annsAddress)).toBe(score);
});

test("an arbiter can decide a dispute for the worker or for the creator", () => {
  for (const [ruling, status, score] of [
    [{ outcome: "confirmed", quality: 80 }, "confirmed", 510],
    [{ outcome: "refunded", reason: "an empty file" }, "failed", 485],
  ] as const) {
    const market = createMarket();
    market.register(ann);
    const id = market.create();
    market.say(ann, `POST /api/v1/jobs/${id}/complete`, { fence: claim(market, ann, id), ...done });
    const reason = "it is empty";
    market.say(creator, `POST /api/v1/jobs/${id}/dispute`, { reason });
    expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({
      status: "disputed",
      disputeReason: reason,
      quality: null,
    });
    expect(market.call(`POST /api/v1/jobs/${id}/arbitrate`, ruling).status).toBe(200);
    expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status });
    expect(getReputation(market, annsAddress)).toBe(score);
  }
});

test("a job expires at its deadline, and anyone can trigger the expiry", () => {
  const market = createMarket();
  market.register(ann);
  const id = market.create();
  const fence = claim(market, ann, id);
  market.tellTime(2_000);
  expect(market.call(`POST /api/v1/jobs/${id}/expire`).body).toMatchObject({ status: "expired" });
  const beat = market.say(ann, `POST /api/v1/jobs/${id}/heartbeat`, { fence });
  expect(beat.body).toEqual({ leaseMs: 0, wanted: "stop" });
  expect(getReputation(market, annsAddress)).toBe(475);
});

test("a paused job is not offered, and its worker is told to pause", async () => {
  const market = createMarket();
  const { say, get, cluster } = market;
  const id = market.create();
  const pause = (paused: boolean) => say(creator, `PATCH /api/v1/jobs/${id}`, { paused });
  expect(pause(true).body).toMatchObject({ status: "paused" });
  market.register(ann);
  await cluster.advance(2_000);
  expect(get("/api/v1/jobs", { status: "paused" })).toMatchObject([{ id }]);
  expect(say(ann, `POST /api/v1/jobs/${id}/claim`).body).toMatchObject({ code: "job.unfit" });
  pause(false);
  const fence = claim(market, ann, id);
  pause(true);
  const beat = say(ann, `POST /api/v1/jobs/${id}/heartbeat`, { fence });
  expect(beat.body).toMatchObject({ wanted: "pause" });
});

test("jobs wait while all workers are busy, and released jobs become available again", async () => {
  const market = createMarket();
  const { say, get, cluster } = market;
  market.register(ann);
  market.call(`POST /api/v1/workers/${annsAddress}/verify`);
  const ids = [1, 2, 3].map(() => market.create());
  await cluster.advance(1_000);
  expect(get("/api/v1/jobs", { status: "assigned" })).toHaveLength(2);
  const [first = "", , third = ""] = ids;
  expect(say(ann, `POST /api/v1/jobs/${third}/claim`).body).toMatchObject({ code: "job.unfit" });
  const fence = claim(market, ann, first);
  say(ann, `POST /api/v1/jobs/${first}/release`, { fence });
  await cluster.advance(1_000);
  expect(get(`/api/v1/jobs/${third}`)).toMatchObject({ status: "assigned" });
  expect(get(`/api/v1/jobs/${first}`)).toMatchObject({ status: "open", lastError: null });
});

test("a creator cannot lower a worker's reputation by pausing a job or rating it badly", () => {
  const market = createMarket();
  market.register(ann);
  const waits = market.create();
  claim(market, ann, waits);
  for (const paused of [true, false]) {
    market.say(creator, `PATCH /api/v1/jobs/${waits}`, { paused });
  }
  const id = market.create({ provider: annsAddress });
  market.say(ann, `POST /api/v1/jobs/${id}/complete`, { fence: claim(market, ann, id), ...done });
  market.say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 0 });
  market.tellTime(2_000);
  expect(market.call(`POST /api/v1/jobs/${waits}/expire`).body).toMatchObject({
    status: "expired",
  });
  expect(getReputation(market, annsAddress)).toBe(500);
});

test("workers without a track record cannot make a job fail permanently, and get one job at a time", async () => {
  const market = createMarket();
  const [id, other] = [market.create(), market.create()];
  for (const key of ["d1", "d2", "d3", "d4"].map(createKey)) {
    market.register(key);
    const fence = claim(market, key, id);
    expect(market.say(key, `POST /api/v1/jobs/${other}/claim`).status).toBe(409);
    market.say(key, `POST /api/v1/jobs/${id}/fail`, { fence, error: "no" });
  }
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "open", attempt: 4 });
  market.register(ann);
  await market.cluster.advance(1_000);
  expect(market.get("/api/v1/jobs", { status: "assigned" })).toHaveLength(2);
});

test("a worker that ignored an offer is considered after all others", async () => {
  const market = createMarket();
  market.register(bob, { cpu: 4_096, memoryMb: 4_000_000 });
  const ids = [market.create()];
  await market.cluster.advance(1_000);
  expect(market.get(`/api/v1/jobs/${ids[0]}`)).toMatchObject({ worker: bobsAddress });
  market.register(ann);
  await market.cluster.advance(15_000);
  for (const key of [ann, bob]) market.say(key, "POST /api/v1/workers/heartbeat");
  await market.cluster.advance(16_000);
  expect(market.get(`/api/v1/jobs/${ids[0]}`)).toMatchObject({ worker: annsAddress });
  market.say(ann, `POST /api/v1/jobs/${ids[0]}/complete`, {
    fence: claim(market, ann, ids[0] ?? ""),
    ...done,
  });
  const next = market.create();
  await market.cluster.advance(1_000);
  expect(market.get(`/api/v1/jobs/${next}`)).toMatchObject({ worker: annsAddress });
});
