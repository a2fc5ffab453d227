/** When members read the chain. */
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { events } from "../../../../node/src/services/events/index.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { paid, plainChain, shop } from "./plainChain.ts";

// Vitest's clock does not replace `node:timers/promises`, which modules may have loaded before this file.
beforeEach(() => {
  vi.spyOn(timers, "setTimeout").mockImplementation(
    (ms, value) => new Promise((resolve) => setTimeout(() => resolve(value as never), ms)),
  );
  syncBuiltinESMExports();
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  vi.useRealTimers();
});

test("a newly followed contract's events are read promptly, even after a long idle period", async () => {
  vi.useFakeTimers();
  const chain = plainChain();
  chain.mine([1]);
  const cluster = inMemory([events]);
  const follow = events.daemons.get("follow");
  for (const member of cluster.cluster.members) {
    void follow?.(cluster.at(events, member, chain.rpc()));
  }
  await vi.advanceTimersByTimeAsync(200_000);

  const body = { address: shop, events: [paid], startBlock: 0 };
  cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "shop" }, body });
  await vi.advanceTimersByTimeAsync(2_000);
  const { body: stats } = cluster.call("GET /api/v1/events/summary/stats");
  expect(stats).toMatchObject({ sources: { shop: { total: 1 } } });
});

test.each([5, 1_000])(
  "no event is lost on a 200 ms chain whose logs come 16 s late, with %i blocks a query",
  async (rangeMax) => {
    vi.useFakeTimers();
    const chain = plainChain({ blockMs: 200, rangeMax });
    const cluster = inMemory([events]);
    const body = { address: shop, events: [paid], startBlock: 0 };
    cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "shop" }, body });
    // The members start on a chain that has just had an event, and their endpoints are up to 2 s apart.
    for (let block = 1; block <= 400; block += 1) chain.mine(block === 390 ? [1] : []);
    for (const [position, member] of cluster.cluster.members.entries()) {
      const rpc = chain.rpc({ lag: 5 * position, lateLogs: 80 });
      void events.daemons.get("follow")?.(cluster.at(events, member, rpc));
    }
    for (let block = 1; block <= 600; block += 1) {
      chain.mine(block <= 300 && block % 23 === 0 ? [2] : []);
      await vi.advanceTimersByTimeAsync(200);
    }
    const { body: stats } = cluster.call("GET /api/v1/events/summary/stats");
    expect(stats).toMatchObject({
      sources: { shop: { total: chain.events().length } },
      alarms: [],
    });
  },
);
