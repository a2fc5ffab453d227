import * as fc from "fast-check";
import { expect, test } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createPollState, pollAllSources } from "../../../../node/src/services/events/daemon.ts";
import {
  type ChainEvent,
  onChain,
  onEvents,
} from "../../../../node/src/services/events/handlers.ts";
import { events, reports } from "../../../../node/src/services/events/index.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import {
  type Falsification,
  type PlainChain,
  paid,
  plainChain,
  shop,
  tooLong,
} from "./plainChain.ts";

/** A service that records the valid payments, and every event that it was given. */
const books = service("books", {
  ...onChain,
  payments: table(z.string()),
  heard: table(z.string()),
  ballast: table(z.string()),
});
let failures = 0;
/** An entry has room for only one event with this amount. */
const heavy = 77;
onEvents(books, "shop", (event, c) => {
  const amount = String(Object.values(event.args ?? {}));
  c.heard.set(`${String(c.heard.size).padStart(6, "0")}`, `${event.state} ${event.nth}`);
  if (event.state === "reverted") c.payments.delete(String(event.nth));
  else c.payments.set(String(event.nth), `${event.block} ${amount}`);
  if (amount === String(heavy)) {
    try {
      c.ballast.set(String(event.nth), "x".repeat(4 * 1_024 * 1_024));
    } catch {
      // The command fails all the same, as does one that takes too long.
    }
  }
  if (failures > 0) {
    failures -= 1;
    throw new Error("the books are closed");
  }
});
books.query("GET /payments", ({ payments }) => Object.fromEntries(payments.entries()));
books.query("GET /heard", ({ heard }) => [...heard.entries()].map(([, entry]) => entry));

type Stats = { readonly sources: { readonly shop: { block: number; total: number } } };

function setUp(chain: PlainChain) {
  const cluster = inMemory([events, books]);
  const body = { address: shop, events: [paid], startBlock: 0 };
  cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "shop" }, body });
  const { members } = cluster.cluster;
  const pollStates = members.map(createPollState);
  return {
    cluster,
    /** The members read the chain, one after the other. */
    async look(which = [0, 1, 2], as: Parameters<PlainChain["rpc"]>[0] = {}) {
      for (const member of which) {
        const at = cluster.at(events, members[member] ?? "", chain.rpc(as));
        const pollState = pollStates[member] ?? createPollState();
        pollState.polls.clear();
        const { problems } = await pollAllSources(at, reports, pollState);
        if (as.lies === undefined && as.lateLogs === undefined)
          expect(problems.filter((one) => !one.includes("quorum"))).toEqual([]);
      }
      await cluster.advance(0);
    },
    get: (path: string, query = {}) => cluster.call(`GET ${path}`, { query }).body,
    confirmed(): unknown {
      const query = { source: "shop", state: "confirmed", limit: "1000" };
      const rows = cluster.call("GET /api/v1/events", { query }).body as ChainEvent[];
      return rows
        .map(({ block, blockHash, args }) => ({ block, hash: blockHash, ...args }))
        .reverse();
    },
  };
}

test("an event is confirmed once two of three members have seen it, and not before", async () => {
  const chain = plainChain();
  const { look, confirmed, get } = setUp(chain);
  chain.mine([7]);
  await look([0]);
  expect(confirmed()).toEqual([]);
  await look([1]);
  expect(confirmed()).toEqual(chain.events());
  expect(get("/payments")).toEqual({ 1: "1 7" });
  expect(get("/api/v1/events/unprocessed")).toEqual([]);
});

test.each([
  ["two of three members, after the first member has reported the block", 0, [1, 2]],
  ["all members, and a report is due", 500, [0, 1, 2]],
])("an event is not lost if its logs arrive late for %s", async (_, blocksBefore, late) => {
  const chain = plainChain();
  const { look, confirmed } = setUp(chain);
  for (let mined = 0; mined < blocksBefore; mined += 1) chain.mine();
  chain.mine([7]);
  await look([0, 1, 2].filter((member) => !late.includes(member)));
  await look(late, { lateLogs: 1 });
  expect(confirmed()).toEqual([]);
  chain.mine();
  for (let round = 0; round < 3; round += 1) await look();
  expect(confirmed()).toEqual(chain.events());
});

test.each(["events", "blocks"] as const)(
  "an alarm names a member whose RPC endpoint lies about %s",
  async (lies) => {
    const chain = plainChain();
    const { look, confirmed, get, cluster } = setUp(chain);
    chain.mine([7]);
    for (const _ of [1, 2]) {
      await look([2], { lies });
      await look([0, 1]);
    }
    expect(confirmed()).toEqual(chain.events());
    const alarms = () => (get("/api/v1/events/summary/stats") as { alarms: object[] }).alarms;
    expect(alarms()).toContainEqual(
      expect.objectContaining({ source: "shop", member: cluster.cluster.members[2] }),
    );
    for (const amount of [8, 9]) {
      chain.mine([amount]);
      await look([2, 0, 1]);
    }
    expect(alarms()).toEqual([]);
  },
);

test("a failing handler is retried, blocks later events, and is listed", async () => {
  const chain = plainChain();
  const { look, get, cluster } = setUp(chain);
  chain.mine([7, 8]);
  failures = 2;
  await look();
  expect(get("/payments")).toEqual({});
  expect(get("/heard")).toEqual([]);
  expect(get("/api/v1/events/unprocessed")).toMatchObject([
    {
      handler: "books/shop",
      event: { nth: 1 },
      waiting: 2,
      attempts: 1,
      error: "the books are closed",
    },
  ]);
  const listUnprocessed = (query: object) => get("/api/v1/events/unprocessed", query);
  expect(listUnprocessed({ limit: "1" })).toHaveLength(1);
  expect([listUnprocessed({ skip: "1" }), listUnprocessed({ name: "Other" })]).toEqual([[], []]);
  await cluster.advance(60_000);
  expect(get("/heard")).toEqual(["confirmed 1", "confirmed 2"]);
});

test("events that exceed one log entry are handled one by one", async () => {
  const chain = plainChain();
  const { look, get, cluster } = setUp(chain);
  chain.mine([heavy, heavy]);
  // The time for an entry may end before the second event.
  await look().catch(() => undefined);
  for (const _ of [1, 2, 3]) {
    cluster.killLeader();
    await cluster.advance(0).catch(() => undefined);
  }
  expect(get("/payments")).toEqual({ 1: `1 ${heavy}`, 2: `1 ${heavy}` });
});

test("a reorganisation reverts the events of the replaced blocks, and no older ones", async () => {
  const chain = plainChain();
  const { look, get, confirmed } = setUp(chain);
  for (const amount of [1, 2, 3, 4]) chain.mine([amount]);
  await look();
  chain.rollBack(2);
  await look();
  expect(get("/heard")).toHaveLength(4);
  for (const amounts of [[5], [], [6]]) chain.mine(amounts);
  await look();
  await look();
  expect(confirmed()).toEqual(chain.events());
  expect((get("/heard") as string[]).slice(4)).toEqual([
    ...["reverted 4", "reverted 3", "confirmed 5", "confirmed 6"],
  ]);
  expect(get("/api/v1/events", { state: "reverted" })).toMatchObject([{ nth: 4 }, { nth: 3 }]);
});

test("a block with more events than fit in one response or report is reported in parts", async () => {
  const chain = plainChain();
  const { look, get, confirmed } = setUp(chain);
  const many = Array.from({ length: 1_200 }, (_, at) => 10 + at);
  const getProgress = () => (get("/api/v1/events/summary/stats") as Stats).sources.shop;
  chain.mine([1]);
  chain.mine(many);
  chain.mine([2]);
  await look();
  const { block, total: first } = getProgress();
  await look();
  const { total: secondTotal } = getProgress();
  expect(block).toBe(2);
  expect(1 < first && first < secondTotal && secondTotal < many.length).toBe(true);
  // The block disappears after two parts of it were reported, and comes back as another one.
  chain.rollBack(2);
  for (const amounts of [many, [3]]) chain.mine(amounts);
  for (let round = 0; round < 9; round += 1) await look();
  expect(getProgress()).toMatchObject({ block: 3, total: secondTotal + many.length + 1 });
  expect(Object.values(get("/payments") as object)).toEqual(
    chain.events().map(({ block: at, amount }) => `${at} ${amount}`),
  );
  const heard = get("/heard") as string[];
  expect(heard.filter((one) => one.startsWith("reverted"))).toHaveLength(secondTotal - 1);
  expect(new Set(heard).size).toBe(heard.length);
  expect(confirmed()).toEqual(chain.events().slice(-1_000));
});

test("an event that is too long for a report is truncated according to its ABI", async () => {
  const chain = plainChain();
  const { look, get } = setUp(chain);
  chain.mine([tooLong, 1]);
  await look();
  expect(get("/api/v1/events")).toMatchObject([
    { args: { amount: "1" } },
    { args: { amount: `${tooLong}` } },
  ]);
});

test("a contract is followed until its event source is deleted, and is read from the start when it is added again", async () => {
  const chain = plainChain();
  const { look, confirmed, cluster } = setUp(chain);
  const callSource = (method: "PUT" | "DELETE", name: string, body?: object) =>
    cluster.call(`${method} /api/v1/events/sources/:name`, { params: { name }, body });
  const source = { address: shop, events: [paid], startBlock: 0 };
  chain.mine([7]);
  await look();
  expect(callSource("PUT", "shop", source).status).toBe(200);
  expect(callSource("PUT", "shop", { ...source, startBlock: 1 }).body).toMatchObject({
    code: "source.exists",
  });
  expect(callSource("PUT", "other", { ...source, events: ["event Paid(uit)"] }).status).toBe(400);
  expect(callSource("PUT", "a/b", source).status).toBe(400);
  expect(callSource("DELETE", "membership").body).toMatchObject({ code: "source.builtIn" });

  expect(callSource("DELETE", "shop").status).toBe(204);
  await cluster.advance(0);
  expect(confirmed()).toEqual([]);
  expect(callSource("PUT", "shop", source).status).toBe(200);
  await look();
  expect(confirmed()).toEqual(chain.events());
});

test("an event source accepts a whole compiler artifact, and more events of the same contract can be added later", async () => {
  const chain = plainChain();
  const { cluster, look } = setUp(chain);
  const put = (events: unknown) =>
    cluster.call("PUT /api/v1/events/sources/:name", {
      params: { name: "proxy" },
      body: { address: shop, events, startBlock: 0 },
    });
  const upgraded = { type: "event", name: "Upgraded", inputs: [] };
  expect(put([{ type: "fallback" }]).body).toMatchObject({
    code: "source.abi",
    detail: expect.stringContaining("this ABI has none; for a proxy"),
  });
  const artifact = { abi: [{ type: "fallback" }, upgraded], bytecode: { object: "0x00" } };
  expect(put(artifact).body).toMatchObject({ events: ["event Upgraded()"] });
  expect(put([{ name: "pay" }, upgraded]).body).toMatchObject({
    events: ["event Upgraded()"],
    skipped: [{ index: 0, reason: 'it has no "type", so it is a function' }],
  });
  chain.mine([1]);
  await look();
  chain.mine([2]);
  expect(put([upgraded, paid]).body).toMatchObject({ events: ["event Upgraded()", paid] });
  await look();
  const query = { source: "proxy", limit: "1" };
  const [newest] = cluster.call("GET /api/v1/events", { query }).body as ChainEvent[];
  expect(newest).toMatchObject({ name: "Paid", block: chain.events().at(-1)?.block });
  expect(put([paid]).body).toMatchObject({
    code: "source.exists",
    detail: 'it also follows "event Upgraded()": expected it to be deleted first',
  });
});

const looks = fc.uniqueArray(fc.nat({ max: 2 }), { minLength: 1 });
const few = fc.nat({ max: 4 });
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ mine: fc.array(fc.nat({ max: 9 }), { maxLength: 8 }) }) },
  { weight: 4, arbitrary: fc.record({ looks, lag: few, lateLogs: few }) },
  { weight: 1, arbitrary: fc.record({ reorganise: fc.integer({ min: 1, max: 12 }) }) },
  { weight: 1, arbitrary: fc.record({ rollBack: fc.integer({ min: 1, max: 12 }) }) },
  { weight: 1, arbitrary: fc.record({ fails: fc.nat({ max: 3 }) }) },
);
const lie = fc.constantFrom<(Falsification | undefined)[]>("events", "blocks", undefined);

test("the event table equals a fresh read of the chain after any sequence of faults", async () => {
  await fc.assert(
    fc.property(fc.array(step, { size: "max", maxLength: 50 }), lie, async (steps, lies) => {
      const chain = plainChain();
      const { look, get, confirmed, cluster } = setUp(chain);
      for (const one of steps) {
        if ("mine" in one) chain.mine(one.mine);
        else if ("fails" in one) failures = one.fails;
        else if ("rollBack" in one) chain.rollBack(one.rollBack);
        else if ("reorganise" in one) {
          chain.rollBack(one.reorganise);
          for (let mined = 0; mined <= one.reorganise; mined += 1) chain.mine([mined]);
        } else {
          for (const member of one.looks) {
            const { lag, lateLogs } = one;
            await look([member], { lag, lateLogs, lies: member === 2 ? lies : undefined });
          }
        }
      }
      // The third member is dead from now on. A chain that was rolled back grows beyond its former length.
      for (let mined = 0; mined < 70; mined += 1) chain.mine(mined % 7 === 0 ? [mined] : []);
      for (let round = 0; round < 6; round += 1) await look([0, 1]);
      // Two large events fill a report, so each poll brings only so many.
      const isBehind = () => (confirmed() as unknown[]).length < chain.events().length;
      for (let round = 0; round < 100 && isBehind(); round += 1) await look([0, 1]);
      await cluster.advance(3_600_000);
      expect(confirmed()).toEqual(chain.events());
      expect(Object.values(get("/payments") as object)).toEqual(
        chain.events().map(({ block, amount }) => `${block} ${amount}`),
      );
    }),
    { numRuns: 25 },
  );
});
