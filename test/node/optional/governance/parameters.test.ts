/** How services use numbers that votes have changed. */
import { expect, test } from "vitest";
import { service, z } from "../../../../node/src/framework/service.ts";
import { parameterChanges } from "../../../../node/src/optional/governance/tables.ts";
import { ann, annsAddress, createMarket, creator } from "../jobs/market.ts";

/** Writes the table of the service `governance`. */
const votes = service("votes", { parameterChanges }).command(
  "POST /parameters",
  { body: z.record(z.string(), z.int()) },
  (c) => {
    for (const [name, value] of Object.entries(c.body))
      c.parameterChanges.set(name, { name, value });
  },
);

function createGoverned() {
  const market = createMarket(votes);
  return {
    ...market,
    decide: (body: Readonly<Record<string, number>>) =>
      market.cluster.call("POST /parameters", { body }),
    reputation: () =>
      (market.get(`/api/v1/workers/${annsAddress}`) as { reputation: number }).reputation,
  };
}

test("a worker that abandons a job loses the amount of reputation that governance had set before it went silent", async () => {
  const market = createGoverned();
  const vanish = async () => {
    market.register(ann);
    market.say(ann, `POST /api/v1/jobs/${market.create()}/claim`);
    await market.cluster.advance(30_000);
    return market.reputation();
  };
  expect(await vanish()).toBe(475);
  market.decide({ REPUTATION_LOST_ABANDONED: 40 });
  expect(await vanish()).toBe(435);
  // More than any vote can set.
  market.decide({ REPUTATION_LOST_ABANDONED: 100_000 });
  expect(await vanish()).toBe(0);
});

test.each([
  [100, "REPUTATION_GAINED_QUALITY_90"],
  [80, "REPUTATION_GAINED_QUALITY_75"],
  [60, "REPUTATION_GAINED_QUALITY_60"],
])(
  "governance sets a worker's initial reputation, and the gain for a quality of %i",
  (quality, name) => {
    const market = createGoverned();
    market.decide({ REPUTATION_FIRST: 300, [name]: 77 });
    market.register(ann);
    expect(market.reputation()).toBe(300);
    const id = market.create();
    const { fence } = market.say(ann, `POST /api/v1/jobs/${id}/claim`).body;
    market.say(ann, `POST /api/v1/jobs/${id}/complete`, { fence, result: [], exitCode: 0 });
    market.say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality });
    expect(market.reputation()).toBe(377);
  },
);
