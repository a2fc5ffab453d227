import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  chooseJobAction,
  initialState,
  nextState,
  type Policy,
  type Readings,
  resumeDelayMs,
  type State,
  suspendMsMax,
} from "../../../../../../scripts/optional/jobs/worker/device/policy.ts";

const policy: Policy = { busyMax: 0.25, batteryMin: null, celsiusMax: 80, hours: null };
const idle: Readings = { busy: 0, isOnMains: true, battery: 100, celsius: 40 };
const free: State = { isFree: true };
const noon = { nowMs: 0, hour: 12 };

test.each([
  ["its owner uses it", { busy: 0.3 }, {}, "30 % of its processors are in use"],
  ["it is unplugged", { isOnMains: false }, {}, "it runs on its battery"],
  ["its battery is low", { isOnMains: false, battery: 49 }, { batteryMin: 50 }, "at 49 %"],
  ["it is hot", { celsius: 81 }, {}, "81 °C"],
  ["the hour is outside an overnight range", {}, { hours: { from: 22, to: 7 } }, "from 22 to 7"],
  ["its allowed hours have not started", {}, { hours: { from: 13, to: 20 } }, "from 13 to 20"],
])("a device stops at once when %s, and reports why", (_, readings, limits, why) => {
  const state = nextState(free, { ...idle, ...readings }, { ...policy, ...limits }, noon);
  expect(state).toMatchObject({ isFree: false, reason: expect.stringContaining(why) });
});

test.each([
  ["a missing reading", { busy: null, isOnMains: null, battery: null, celsius: null }, {}],
  ["a battery that is full enough", { isOnMains: false, battery: 50 }, { batteryMin: 50 }],
  ["a low battery that is charging", { battery: 3 }, { batteryMin: 50 }],
  ["an hour within the allowed range", {}, { hours: { from: 12, to: 13 } }],
  ["an hour within an overnight range", {}, { hours: { from: 22, to: 13 } }],
])("a device keeps working with %s", (_, readings, limits) => {
  expect(nextState(free, { ...idle, ...readings }, { ...policy, ...limits }, noon)).toEqual(free);
});

test("a device starts working at the first reading that is within all limits", () => {
  expect(nextState(initialState(0), idle, policy, noon)).toEqual(free);
  expect(nextState(initialState(0), { ...idle, busy: 1 }, policy, noon)).toMatchObject({
    isFree: false,
  });
});

test("a load near the limit does not make the device flap", () => {
  let state: State = free;
  const seen = [0.26, 0.24, 0.26, 0.24].flatMap((busy) => Array(60).fill(busy) as number[]);
  const changes = seen.filter((busy, nth) => {
    const before = state.isFree;
    state = nextState(state, { ...idle, busy }, policy, { nowMs: nth * 5_000, hour: 12 });
    return state.isFree !== before;
  });
  expect(changes).toEqual([0.26]);
});

const sample = fc.record({ busy: fc.double({ min: 0, max: 1, noNaN: true }), ms: fc.nat(20_000) });

test("a device is available only after a minute within its limits, and releases jobs that were paused too long, for any readings", async () => {
  await fc.assert(
    fc.property(fc.array(sample, { minLength: 1, maxLength: 60 }), (samples) => {
      let state: State = free;
      let [nowMs, busyMs, restedMs] = [0, Number.NEGATIVE_INFINITY, 0];
      for (const { busy, ms } of samples) {
        nowMs += ms;
        state = nextState(state, { ...idle, busy }, policy, { nowMs, hour: 12 });
        if (busy > policy.busyMax) busyMs = nowMs;
        if (state.isFree) restedMs = nowMs;
        expect(state.isFree && nowMs - busyMs < resumeDelayMs).toBe(false);
        const action = chooseJobAction(state, nowMs);
        expect(action === "run").toBe(state.isFree);
        if (nowMs - restedMs >= suspendMsMax + 20_000) expect(action).toBe("release");
      }
    }),
  );
});
