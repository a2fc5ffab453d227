import { expect, test } from "vitest";
import type { HistoryEntry, Job } from "../../../../node/src/optional/jobs/schema.ts";
import type { Plan } from "../../../../node/src/optional/scheduler/plan.ts";
import { ann, annsAddress, bob, bobsAddress, createMarket, type Market } from "../jobs/market.ts";

const getJob = ({ get }: Market, id: string) => get(`/api/v1/jobs/${id}`) as Job;

/** Both jobs fit only if the small one, which comes first, leaves the roomier worker to the large one. */
function tightMarket() {
  const market = createMarket();
  market.register(ann, { cpu: 4 });
  market.register(bob, { cpu: 2 });
  for (const worker of [annsAddress, bobsAddress]) {
    market.call(`POST /api/v1/workers/${worker}/verify`);
  }
  const ids = [2, 4].map((cpu) => market.create({ requirements: { cpu, memoryMb: 1 } }));
  return { market, workers: () => ids.map((id) => getJob(market, id).worker) };
}

test("the pareto strategy places jobs once an operator chooses it, and each job's history gives the reason", async () => {
  const usual = tightMarket();
  await usual.market.cluster.advance(1_000);
  expect(usual.workers()).toEqual([annsAddress, null]);

  const { market, workers } = tightMarket();
  market.call("PUT /api/v1/placement", { jobs: "pareto" });
  expect((market.call("POST /api/v1/jobs/plan", {}).body as Plan).strategy).toBe("pareto");
  market.cluster.killLeader();
  await market.cluster.advance(1_000);
  expect(workers()).toEqual([bobsAddress, annsAddress]);
  const offer = (market.get("/api/v1/jobs/j1/events") as HistoryEntry[]).at(-1);
  expect(offer?.reason).toMatch(/^pareto: .* speed 0\.5, room 0, trust 0\.\d+, price 0\.5$/);
});

test("workers cannot claim jobs without an offer once a strategy is chosen", () => {
  const { market } = tightMarket();
  market.call("PUT /api/v1/placement", { jobs: "trust" });
  expect(market.get("/api/v1/jobs/available", { worker: annsAddress })).toEqual([]);
  expect(market.say(ann, "POST /api/v1/jobs/j1/claim").body.code).toBe("job.notOffered");
  market.call("PUT /api/v1/placement", { jobs: null });
  expect(market.say(ann, "POST /api/v1/jobs/j1/claim").status).toBe(200);
});

test("the placement strategies for jobs and containers are separate, and unknown strategies are refused", () => {
  const { call, get } = createMarket();
  call("PUT /api/v1/placement", { containers: "binpack" });
  call("PUT /api/v1/placement", { jobs: "cost" });
  expect(call("PUT /api/v1/placement", { jobs: "best" }).status).toBe(400);
  expect(get("/api/v1/placement")).toEqual({ jobs: "cost", containers: "binpack" });
});

function fail({ say }: Market, key: string, id: string): void {
  const { fence } = say(key, `POST /api/v1/jobs/${id}/claim`).body as { fence: number };
  expect(say(key, `POST /api/v1/jobs/${id}/fail`, { fence, error: "broken" }).status).toBe(200);
}

async function wait(market: Market, seconds: number, keys: readonly string[]): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    if (second % 10 === 0) for (const key of keys) market.register(key);
    await market.cluster.advance(1_000);
  }
}

test("a job that only one worker can run is offered to that worker again after a pause, three times in all", async () => {
  const market = createMarket();
  market.register(ann);
  market.register(bob, { wasm: false });
  const id = market.create();
  for (const pause of [10, 20]) {
    fail(market, ann, id);
    await wait(market, pause - 1, [ann]);
    expect(getJob(market, id).status).toBe("open");
    await wait(market, 2, [ann]);
    expect(getJob(market, id)).toMatchObject({ status: "assigned", worker: annsAddress });
  }
  fail(market, ann, id);
  await wait(market, 70, [ann]);
  expect(getJob(market, id)).toMatchObject({ status: "open", attempt: 3 });
});

test("a job is not offered to the same worker again while another worker could run it, even a busy one", async () => {
  const market = createMarket();
  for (const key of [ann, bob]) market.register(key);
  const [id, other] = [market.create(), market.create()];
  market.say(bob, `POST /api/v1/jobs/${other}/claim`);
  fail(market, ann, id);
  await wait(market, 20, [ann, bob]);
  expect(getJob(market, id).status).toBe("open");
});
