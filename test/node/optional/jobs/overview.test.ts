import { expect, test } from "vitest";
import { overview as schema } from "../../../../node/src/optional/jobs/totals.ts";
import { ann, createMarket, creator } from "./market.ts";

type Overview = {
  readonly promises: Record<string, { kept: number; broken: number }>;
  readonly queue: { readonly length: number; readonly oldestMs: number | null };
  readonly capacity: { readonly usedShare: number | null; readonly byDay: object };
};

function setUp() {
  const market = createMarket();
  const overview = (): Overview => market.get("/api/v1/jobs/stats/overview");
  const claim = (id: string) => {
    const { body } = market.say(ann, `POST /api/v1/jobs/${id}/claim`);
    return (body as { fence: number }).fence;
  };
  return { ...market, overview, claim };
}

test("a tier's start time guarantee counts as met if a worker starts in time, and as missed otherwise", async () => {
  const { cluster, create, register, say, overview, claim } = setUp();
  const [fast, cancelled, batch] = [create({ tier: "fast" }), create(), create({ tier: "batch" })];
  await cluster.advance(50_000);
  say(creator, `POST /api/v1/jobs/${cancelled}/cancel`);
  await cluster.advance(20_000);
  register(ann);
  for (const id of [fast, batch]) {
    const fence = claim(id);
    say(ann, `POST /api/v1/jobs/${id}/release`, { fence });
  }
  expect(schema.parse(overview())).toEqual(overview());
  expect(overview().promises).toEqual({
    fast: { kept: 0, broken: 1 },
    standard: { kept: 0, broken: 0 },
    batch: { kept: 1, broken: 0 },
  });
});

test("time during which a job is paused does not count against its tier's start time guarantee", async () => {
  const { cluster, create, register, say, overview, claim } = setUp();
  const id = create({ tier: "fast" });
  say(creator, `PATCH /api/v1/jobs/${id}`, { paused: true });
  await cluster.advance(70_000);
  say(creator, `PATCH /api/v1/jobs/${id}`, { paused: false });
  register(ann);
  claim(id);
  expect(overview().promises).toMatchObject({ fast: { kept: 1, broken: 0 } });
});

test("the overview reports the queue's length and the age of its oldest job", async () => {
  const { cluster, create, overview } = setUp();
  expect(overview().queue).toEqual({ length: 0, postponed: 0, oldestMs: null });
  create();
  await cluster.advance(7_000);
  create();
  expect(overview().queue).toEqual({ length: 2, postponed: 0, oldestMs: 7_000 });
});

test("a postponed job joins the queue when it becomes ready to run", async () => {
  const { cluster, create, get, register, say, overview, claim } = setUp();
  register(ann);
  const first = create();
  const fence = claim(first);
  const [, cancelled] = [
    create({ after: [first], minReputation: 1_000 }),
    create({ after: [first] }),
  ];
  say(creator, `POST /api/v1/jobs/${cancelled}/cancel`);
  expect(overview().queue).toEqual({ length: 0, postponed: 1, oldestMs: null });
  expect(get("/api/v1/jobs/available")).toEqual([]);
  await cluster.advance(20_000);
  say(ann, `POST /api/v1/jobs/${first}/complete`, { fence, exitCode: 0, result: [] });
  say(creator, `POST /api/v1/jobs/${first}/confirm`, { quality: 90 });
  await cluster.advance(3_000);
  expect(overview().queue).toEqual({ length: 1, postponed: 0, oldestMs: 2_000 });
});

test("the overview counts the used share of the workers' capacity over time", async () => {
  const { cluster, create, register, say, overview, claim } = setUp();
  expect(overview().capacity).toEqual({ usedShare: null, byDay: {} });
  register(ann, { cpu: 4 });
  const beat = async () => {
    await cluster.advance(10_000);
    say(ann, "POST /api/v1/workers/heartbeat");
  };
  await beat();
  expect(overview().capacity.usedShare).toBe(0);
  claim(create());
  for (let at = 0; at < 2; at += 1) await beat();
  // One core of four was used for two thirds of the time.
  expect(overview().capacity.usedShare).toBeCloseTo(1 / 6);
});

test("a job that runs between two heartbeats counts as used capacity for the time that it ran", async () => {
  const { register, create, say, cluster, get } = createMarket();
  register(ann);
  const id = create();
  await cluster.advance(1_000);
  const { fence } = say(ann, `POST /api/v1/jobs/${id}/claim`).body as { fence: number };
  await cluster.advance(2_000);
  say(ann, `POST /api/v1/jobs/${id}/complete`, { fence, result: [], exitCode: 0 });
  await cluster.advance(7_000);
  say(ann, "POST /api/v1/workers/heartbeat");
  // One of two cores, for two of ten seconds.
  expect(get("/api/v1/jobs/stats/overview")).toMatchObject({ capacity: { usedShare: 0.1 } });
});
