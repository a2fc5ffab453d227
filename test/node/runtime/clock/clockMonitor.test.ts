import { expect, test, vi } from "vitest";
import { isServiceName } from "../../../../node/src/framework/builder.ts";
import {
  checkEveryMs,
  clockService,
  createClockMonitor,
  encodeTime,
} from "../../../../node/src/runtime/clock/clockMonitor.ts";
import { dayMs, startMachine } from "./machine.ts";

/** @param getResponses returns the responses of the two other members, given the true time */
function startMonitor(wallErrorMs: number, getResponses: (trueMs: number) => (string | null)[]) {
  const machine = startMachine(wallErrorMs);
  const { time, clock } = machine;
  const log = { info: vi.fn(), warn: vi.fn() };
  const rpc = vi.fn(async () => ({
    timestamp: `0x${Math.floor(time.trueMs / 1_000).toString(16)}`,
  }));
  const fetchMemberTimes = async () =>
    getResponses(time.trueMs).map((text) => (text === null ? null : Buffer.from(text)));
  const check = createClockMonitor({ clock, fetchMemberTimes, rpc, log });

  async function run(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      machine.pass(checkEveryMs);
      await check();
    }
  }

  return { ...machine, log, rpc, run };
}

const correctResponses = (trueMs: number) => [String(trueMs), String(trueMs)];

test("a correct clock causes no chain request and no log line", async () => {
  const { run, rpc, log } = startMonitor(0, correctResponses);
  await run(100);
  expect([rpc.mock.calls, log.warn.mock.calls, log.info.mock.calls]).toEqual([[], [], []]);
});

test("a wrong clock is logged once, and so is its correction", async () => {
  const { time, run, log } = startMonitor(0, correctResponses);
  await run(1);
  time.wallErrorMs = 2 * dayMs;
  await run(50);
  time.wallErrorMs = 0;
  await run(50);
  expect(log.warn.mock.calls).toEqual([
    [expect.anything(), expect.stringContaining("clock is 172800 s ahead of")],
  ]);
  expect(log.info).toHaveBeenCalledOnce();
});

test("missing, unconfirmed or malformed times from members are ignored", async () => {
  const { clock, run } = startMonitor(2 * dayMs, () => [null, "", "1e99"]);
  await run(20);
  expect(clock.status()).toMatchObject({ confirmed: false, aheadMs: { members: null } });
  expect(encodeTime(clock)).toHaveLength(0);
});

test("a member that starts with a clock behind the chain's time queries the other members every second until one responds", async () => {
  let getResponses = (_trueMs: number): (string | null)[] => [null, null];
  const { run, readNewBlock, errorMs } = startMonitor(-dayMs, (trueMs) => getResponses(trueMs));
  readNewBlock();
  await run(2);
  getResponses = correctResponses;
  await run(1);
  expect(errorMs()).toBe(0);
});

test("without other members, the chain's pending block confirms the time after a start and after a system suspend", async () => {
  const { time, clock, run, suspend, errorMs } = startMonitor(0, () => []);
  await run(20);
  expect(encodeTime(clock).toString()).toBe(String(time.trueMs));
  suspend(dayMs);
  await run(1);
  expect(errorMs()).toBe(0);
});

test("a chain that is unreachable does not stop the cluster time", async () => {
  const { time, run, rpc, errorMs } = startMonitor(0, () => []);
  rpc.mockRejectedValue(new Error("unreachable"));
  time.wallErrorMs = -dayMs;
  await run(20);
  expect(errorMs()).toBe(0);
});

test("the clock request uses a valid service name, because members would otherwise close the connection", () => {
  expect(isServiceName(clockService)).toBe(true);
});
