/** The benchmark at one member, with a leader in memory. */
import { expect, test } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import { benchmark } from "../../../node/src/optional/benchmark/index.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { patience } from "../../support/patience.ts";
import { fixture } from "../http/fixture.ts";

function startMember() {
  const cluster = inMemory([benchmark]);
  const [member = ""] = cluster.cluster.members;
  const at = cluster.at(benchmark, member, () => expect.unreachable("no chain"));
  const state = { isLost: false, writes: 0 };
  const here: typeof at = {
    ...at,
    serve: async () => Response.json(cluster.call("GET /api/v1/benchmark").body),
    async report(declared, input) {
      if (state.isLost) await new Promise(() => undefined);
      await at.report(declared, input);
      // As with a real leader, other work gets its turn.
      await new Promise(setImmediate);
      state.writes += 1;
    },
  };
  const app = createApp({
    ...fixture({ getServiceContext: () => here as never }),
    services: [benchmark],
  });
  return {
    cluster,
    member,
    state,
    start: (body = "") => app.request("/api/v1/benchmark/start", { method: "POST", body }),
    shown: () => cluster.call("GET /api/v1/benchmark").body,
    stop: () => cluster.call("POST /api/v1/benchmark/stop").body,
    keyCount: () => at.read(({ keys }) => keys.size),
  };
}

/** Waits for this many turns of the event loop. */
async function waitTurns(count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) await new Promise(setImmediate);
}

test("a benchmark writes and reads, and leaves only its results behind", async () => {
  const { start, shown: getStatus, keyCount, member } = startMember();
  expect(getStatus()).toEqual({ running: null, last: null });
  const { id } = (await (await start()).json()) as { readonly id: string };
  expect(getStatus()).toMatchObject({ running: { id, member }, last: null });
  await expect.poll(() => getStatus().last, patience).not.toBeNull();
  const { running, last } = getStatus();
  expect(running).toBeNull();
  expect(last).toMatchObject({ id, member, writes: { failed: 0 }, reads: { failed: 0 } });
  for (const { count, perSecond, p50Ms, p99Ms } of [last.writes, last.reads]) {
    expect(count).toBeGreaterThan(0);
    expect(perSecond).toBeGreaterThan(0);
    expect(p99Ms).toBeGreaterThanOrEqual(p50Ms);
  }
  expect(keyCount()).toBe(0);
});

test("only one benchmark runs at a time, and stopping it ends its writes", async () => {
  const { start, shown: getStatus, stop, keyCount, state } = startMember();
  const { id } = (await (await start()).json()) as { readonly id: string };
  const second = await start();
  expect(second.status).toBe(409);
  expect(await second.json()).toMatchObject({ code: "benchmark.running" });
  await expect.poll(keyCount, patience).toBeGreaterThan(0);
  expect(stop()).toEqual({ stopped: id });
  expect([getStatus().running, keyCount()]).toEqual([null, 0]);
  await expect.poll(() => getStatus().last, patience).toMatchObject({ id, writes: { failed: 0 } });
  await waitTurns(5);
  const { writes } = state;
  // A client that continued would write about every second turn.
  await waitTurns(50);
  expect([state.writes, keyCount()]).toEqual([writes, 0]);
  expect(stop()).toEqual({ stopped: null });
});

test("a benchmark whose member is lost leaves no keys, and another can start", async () => {
  const { cluster, start, shown: getStatus, keyCount, state } = startMember();
  await start();
  await expect.poll(keyCount, patience).toBeGreaterThan(0);
  state.isLost = true;
  await cluster.advance(60_000);
  expect([getStatus(), keyCount()]).toEqual([{ running: null, last: null }, 0]);
  state.isLost = false;
  expect((await start()).status).toBe(200);
});

test("a benchmark uses the requested concurrency and duration", async () => {
  const { cluster, start, shown: getStatus, keyCount, stop } = startMember();
  const response = await start('{"type": "stress", "duration": 60, "concurrency": 3}');
  expect(await response.json()).toMatchObject({ lastsMs: 60_000, concurrency: 3 });
  await expect.poll(keyCount, patience).toBe(3);
  await cluster.advance(59_000);
  expect([getStatus().running, keyCount()]).toEqual([expect.any(Object), 3]);
  stop();
  expect(await (await start('{"type": "latency", "duration": 0.1}')).json()).toMatchObject({
    concurrency: 1,
  });
  await expect.poll(() => getStatus().running, patience).toBeNull();
});

test("unknown settings are ignored", async () => {
  const response = await startMember().start('{"seconds": 1, "duration": 0.1}');
  expect(await response.json()).toMatchObject({ lastsMs: 100 });
});

test.each([
  ['{"concurrency": 500}', "body.concurrency: expected"],
  ['{"type": "gentle"}', "body.type: expected"],
  ["soon", "expected JSON"],
])("invalid settings are refused and start nothing: %s", async (body, why) => {
  const { start, shown: getStatus } = startMember();
  const response = await start(body);
  expect(await response.json()).toMatchObject({
    status: 400,
    detail: expect.stringContaining(why),
  });
  expect(getStatus().running).toBeNull();
});
