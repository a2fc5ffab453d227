/** A day of one member's calls to three providers, on a fake clock and a chain with a block every 200 ms. */
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { estimateMonthlyCalls } from "../../scripts/deploy/rpcCalls.ts";
import { type MeteredMember, startMeteredMember } from "./meteredMember.ts";

const dayMs = 86_400_000;
const values = { RPC_URLS: "https://a.example,https://b.example,https://c.example" };
const idleDay = estimateMonthlyCalls(5, values) / 5 / 30;

beforeEach(() => {
  vi.useFakeTimers();
  // Vitest's clock does not replace `node:timers/promises`.
  const pause = (ms = 0) => new Promise<never>((resolve) => setTimeout(resolve as () => void, ms));
  vi.spyOn(timers, "setTimeout").mockImplementation(pause);
  vi.spyOn(timers, "setImmediate").mockImplementation(() => pause());
  syncBuiltinESMExports();
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
  syncBuiltinESMExports();
});

async function start(): Promise<MeteredMember> {
  const starting = startMeteredMember(values.RPC_URLS.split(","));
  await vi.advanceTimersByTimeAsync(600_000);
  return await starting;
}

/** The mean of the providers, because the members of a cluster prefer different ones. */
async function countDay({ world }: MeteredMember): Promise<number> {
  world.calls = 0;
  await vi.advanceTimersByTimeAsync(dayMs);
  return world.calls / 3;
}

function repeat(everyMs: number, work: () => Promise<unknown>): void {
  setInterval(() => work().catch(() => undefined), everyMs);
}

test("five idle members need at most 500,000 calls a month, as deploy estimates", async () => {
  const calls = await countDay(await start());
  expect(calls * 5 * 30).toBeLessThan(500_000);
  expect(calls / idleDay).toBeCloseTo(1, 1);
});

const standstills: Readonly<Record<string, (member: MeteredMember) => void>> = {
  "a cold start that waits"({ world, watch, vote, waitForColdStart }) {
    waitForColdStart();
    // The members replace the waiting leader after their longest timeout (protocol.md, 8.2 and 8.3).
    repeat(32 * 40 * 1_000, async () => {
      for (const _transaction of ["vote", "certificate", "withdrawal"]) await vote();
      world.balance -= 1n;
      world.mandate += 1;
      watch.refresh("change");
    });
  },
  "a node without a token"({ register }) {
    void register(null);
  },
  "a peer that keeps connecting and reporting a false mandate"({ watch }) {
    setInterval(watch.speedUp, 1_000);
    setInterval(watch.refresh, 1_000, "change");
    setInterval(watch.refresh, 1_000, "doubt");
  },
  "a boot that keeps being refused"({ verifyOwnBoot, prove }) {
    repeat(5_000, () => prove(true).then(verifyOwnBoot));
  },
  "providers that are down"({ world, vote }) {
    world.providers = "down";
    repeat(2_000, vote);
  },
  "providers whose quota is used up"({ world, vote }) {
    world.providers = "limited";
    repeat(2_000, vote);
  },
};

test.each(Object.entries(standstills))(
  "a day with %s costs at most three idle days",
  async (_, begin) => {
    const member = await start();
    member.world.isCalm = false;
    begin(member);
    expect(await countDay(member)).toBeLessThan(3 * idleDay);

    member.world.providers = "healthy";
    member.world.views = 0;
    await vi.advanceTimersByTimeAsync(61_000);
    expect(member.world.views).toBeGreaterThan(0);
  },
);

test("a day without funds costs at most three idle days, and a deposit ends it within two minutes", async () => {
  const member = await start();
  Object.assign(member.world, { isCalm: false, balance: 0n });
  const onRegistered = vi.fn();
  void member.register(1n).then(onRegistered);
  expect(await countDay(member)).toBeLessThan(3 * idleDay);
  expect(onRegistered).not.toHaveBeenCalled();

  member.world.balance = 10n ** 18n;
  await vi.advanceTimersByTimeAsync(121_000);
  expect(onRegistered).toHaveBeenCalled();
});
