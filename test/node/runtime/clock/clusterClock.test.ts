/** One reading of a wall clock never moves the cluster time, and a wrong start does not last. */
import { describe, expect, test } from "vitest";
import { largestOffsetMs } from "../../../../node/src/runtime/clock/clusterClock.ts";
import { dayMs, startMachine } from "./machine.ts";

describe.each([2, -2, 400, -400])("a wall clock that jumps by %i days", (days) => {
  const jumpMs = days * dayMs;

  test("a wall clock jump does not move the cluster time, however long the chain is idle or unreachable", () => {
    const { time, clock, pass, errorMs, readIdleChain } = startMachine();
    time.wallErrorMs = jumpMs;
    for (const ms of [25_000, 3_600_000, 30 * dayMs]) {
      pass(ms);
      readIdleChain();
      clock.recordMemberTimes([time.trueMs, time.trueMs], 2);
      expect(errorMs()).toBe(0);
    }
  });

  test("a wall clock jump is reported until it is corrected", () => {
    const { time, clock, errorMs, readNewBlock } = startMachine();
    time.wallErrorMs = jumpMs;
    readNewBlock();
    clock.recordMemberTimes([time.trueMs], 2);
    const difference = `${Math.abs(jumpMs) / 1_000} s ${days > 0 ? "ahead of" : "behind"}`;
    expect(clock.status()).toMatchObject({
      ok: false,
      aheadMs: { cluster: jumpMs, members: jumpMs },
      reason: expect.stringContaining(`${difference} the other members`),
    });
    expect(clock.status().reason).toContain("the chain");
    expect(largestOffsetMs(clock.status())).toBe(jumpMs);
    time.wallErrorMs = 0;
    expect([clock.status().ok, errorMs()]).toEqual([true, 0]);
  });

  test("a wall clock jump is ignored if only a minority of the members has the new time", () => {
    const { time, clock, errorMs } = startMachine();
    clock.recordMemberTimes([time.trueMs], 2);
    time.wallErrorMs = jumpMs;
    clock.recordMemberTimes([time.trueMs + jumpMs], 2);
    expect(errorMs()).toBe(0);
  });

  test("a wall clock jump that contradicts the chain is ignored, even if all other members have the new time", () => {
    const { time, clock, errorMs, readNewBlock } = startMachine();
    readNewBlock();
    time.wallErrorMs = jumpMs;
    clock.recordMemberTimes([time.trueMs + jumpMs, time.trueMs + jumpMs], 2);
    expect(errorMs()).toBe(0);
  });
});

test("small corrections of the wall clock are followed at once, and larger ones gradually", () => {
  const { time, pass, errorMs } = startMachine();
  time.wallErrorMs = 400;
  expect(errorMs()).toBe(400);
  time.wallErrorMs = 45_000;
  pass(10_000);
  expect(errorMs()).toBe(1_400);
  pass(600_000);
  expect(errorMs()).toBe(45_000);
});

type Machine = ReturnType<typeof startMachine>;

test.each<[string, (machine: Machine) => void]>([
  ["a new block", ({ readNewBlock }) => readNewBlock()],
  ["the pending block", ({ clock, time }) => clock.recordPendingBlock(time.trueMs)],
  ["a chain that is further ahead", ({ readNewBlock }) => readNewBlock(9 * dayMs)],
  [
    "most other members",
    ({ clock, time }) => clock.recordMemberTimes([time.trueMs, time.trueMs], 2),
  ],
])("after a system suspend, the wall clock is followed once %s confirms it", (_source, confirm) => {
  const machine = startMachine();
  machine.clock.recordMemberTimes([machine.time.trueMs], 2);
  machine.suspend(dayMs);
  expect(machine.errorMs()).toBe(-dayMs);
  confirm(machine);
  expect(machine.errorMs()).toBe(0);
});

describe("a member that starts with a wrong wall clock", () => {
  test.each([2, -2])(
    "a member that starts with a wrong clock adopts the other members' time (%i days)",
    (days) => {
      const { time, clock, errorMs } = startMachine(days * dayMs);
      clock.recordMemberTimes([time.trueMs], 2);
      expect([errorMs(), clock.status().ok]).toEqual([0, false]);
    },
  );

  test("a member that starts with its clock ahead goes back to the time of the first new block", () => {
    const { errorMs, readNewBlock } = startMachine(400 * dayMs);
    readNewBlock();
    expect(errorMs()).toBe(0);
  });

  test("a member whose time is unconfirmed treats no deadline as passed, and does not share its time", () => {
    const { time, clock, readIdleChain, readNewBlock } = startMachine(2 * dayMs);
    const [yesterdayMs, tomorrowMs] = [time.trueMs - dayMs, time.trueMs + dayMs];
    readIdleChain();
    clock.recordPendingBlock(time.trueMs);
    expect([clock.hasPassed(tomorrowMs), clock.confirmedMs()]).toEqual([false, null]);
    readNewBlock();
    expect([clock.hasPassed(yesterdayMs), clock.hasPassed(tomorrowMs)]).toEqual([true, false]);
  });

  test.each([2, -2])(
    "a member that starts with a wrong clock follows the clock's correction once the chain confirms it (%i days)",
    (days) => {
      const { time, clock, errorMs } = startMachine(days * dayMs);
      time.wallErrorMs = 0;
      clock.recordPendingBlock(time.trueMs);
      expect([errorMs(), clock.status().ok]).toEqual([0, true]);
    },
  );
});

test("the last block of an idle chain is ignored, even if it is returned as the pending block", () => {
  const { time, clock, pass, errorMs, readIdleChain } = startMachine();
  readIdleChain();
  pass(1_000);
  readIdleChain();
  clock.recordPendingBlock(time.trueMs - 3 * dayMs);
  expect(errorMs()).toBe(0);
  expect(clock.status()).toMatchObject({ ok: true, aheadMs: { chain: null } });
});

test.each([100_000, dayMs])(
  "a block that is first read after %i ms causes no clock warning",
  (gapMs) => {
    const { time, clock, pass, errorMs, readIdleChain } = startMachine();
    readIdleChain();
    const timestampMs = time.trueMs;
    pass(gapMs);
    clock.recordBlock({ number: 2n, timestampMs });
    expect([errorMs(), clock.status().ok]).toEqual([0, true]);
  },
);

test("a chain whose time is in the future is reported and not followed, and a deadline passes only when both clocks have reached it", () => {
  const { time, clock, errorMs, readNewBlock } = startMachine();
  readNewBlock(9 * dayMs);
  expect(errorMs()).toBe(0);
  expect(clock.status().reason).toBe("this machine's clock is 777600 s behind the chain");
  expect([clock.hasPassed(time.trueMs), clock.hasPassed(time.trueMs + 1)]).toEqual([true, false]);
});

test("an RPC endpoint that falls behind does not turn back a confirmed time", () => {
  const { errorMs, readNewBlock } = startMachine();
  readNewBlock();
  readNewBlock(-dayMs);
  expect(errorMs()).toBe(0);
});
