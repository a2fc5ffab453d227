import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CallError, type CallSignal } from "../../../../node/src/runtime/calls/calls.ts";
import {
  createLeaderWait,
  type WaitingCall,
} from "../../../../node/src/runtime/calls/leaderWait.ts";
import type { CallFault } from "../../../../node/src/runtime/ports.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const callMsMax = 5_000;
const unknown: CallFault = { code: "leader.unknown" };
const lost: CallFault = { code: "leader.lost" };
const overloaded: CallFault = { code: "overloaded", retryAfterMs: 1_000 };

/** A call whose attempts end as listed, and then succeed. */
function start(
  kind: WaitingCall<string>["kind"],
  failures: readonly (CallFault | "hangs")[],
  client?: CallSignal,
) {
  const state = { hasLeader: false, attempts: 0, result: "pending", signal: client };
  const waitForLeader = createLeaderWait({
    canReachLeader: () => state.hasLeader,
    nowMs: Date.now,
    callMsMax,
    onRetry: () => undefined,
  });
  async function attempt(signal?: CallSignal): Promise<string> {
    const failure = failures[state.attempts];
    state.attempts += 1;
    state.signal = signal;
    if (failure === "hangs") return await new Promise(() => undefined);
    if (failure !== undefined) throw new CallError(failure, "failed");
    return "done";
  }
  void waitForLeader({ kind, attempt, client })
    .catch((error: CallError) => error.fault.code)
    .then((result) => Object.assign(state, { result }));
  return state;
}

test.each([
  ["read", unknown],
  ["read", { code: "read.timeout", waitedMs: 0 }],
  ["write", unknown],
  ["repeatable-write", lost],
] as const)(
  "a %s that failed with %j is sent again once there is a leader",
  async (kind, fault) => {
    const call = start(kind, [fault]);
    await vi.advanceTimersByTimeAsync(callMsMax - 1_000);
    expect(call).toMatchObject({ attempts: 1, result: "pending" });
    call.hasLeader = true;
    await vi.advanceTimersByTimeAsync(100);
    expect(call).toMatchObject({ attempts: 2, result: "done" });
    expect(vi.getTimerCount()).toBe(0);
  },
);

test.each([lost, overloaded])(
  "a write without an idempotency key is not sent again after $code",
  async (fault) => {
    const call = start("write", [fault]);
    call.hasLeader = true;
    await vi.advanceTimersByTimeAsync(callMsMax);
    expect(call).toMatchObject({ attempts: 1, result: fault.code });
  },
);

test("a call fails with a definite outcome if no leader is elected before its timeout", async () => {
  const call = start("write", [unknown]);
  await vi.advanceTimersByTimeAsync(callMsMax + 20);
  expect(call).toMatchObject({ attempts: 1, result: "leader.unknown" });
  expect(vi.getTimerCount()).toBe(0);
});

test("a write that may have been applied is never reported as a definite failure", async () => {
  const call = start("repeatable-write", [lost, unknown, overloaded]);
  call.hasLeader = true;
  await vi.advanceTimersByTimeAsync(callMsMax);
  expect(call).toMatchObject({ attempts: 3, result: "leader.lost" });
});

test("the time limit covers all attempts together", async () => {
  const call = start("write", [unknown, "hangs"]);
  await vi.advanceTimersByTimeAsync(3_000);
  call.hasLeader = true;
  await vi.advanceTimersByTimeAsync(callMsMax - 3_000);
  expect(call).toMatchObject({ attempts: 2, result: "commit.timeout", signal: { aborted: true } });
});

test("a write is not sent once its client has disconnected", async () => {
  const client = { aborted: false };
  const call = start("write", [unknown], client);
  await vi.advanceTimersByTimeAsync(100);
  client.aborted = true;
  call.hasLeader = true;
  await vi.advanceTimersByTimeAsync(100);
  expect(call).toMatchObject({ attempts: 1, result: "leader.unknown" });
});
