import { expect, test } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import { createForwardedCalls } from "../../../../node/src/runtime/calls/forwardedCalls.ts";
import { makeBoot } from "../../consensus/support.ts";

const [bootA, bootB] = [makeBoot(0), makeBoot(1)];
const a = bootA.bootKey;
const leaderFields = { term: term(2), mandate: mandate(2), isSelf: false };
const byA = { ...bootA, ...leaderFields };
const byB = { ...bootB, ...leaderFields };

function setUp() {
  const clock = { nowMs: 0 };
  const forwarded = createForwardedCalls(() => clock.nowMs);
  const answer = Promise.withResolvers<string>();
  const call = forwarded.track(a, answer.promise).catch((error) => error.fault?.code ?? "failed");
  return { clock, forwarded, answer, call };
}

test("a forwarded call resolves or rejects according to the leader's response", async () => {
  const succeeded = setUp();
  succeeded.answer.resolve("done");
  expect(await succeeded.call).toBe("done");
  const failed = setUp();
  failed.answer.reject(new Error("the channel broke"));
  expect(await failed.call).toBe("failed");
});

test.each([
  ["another boot", byB],
  ["this boot itself", { ...byB, isSelf: true }],
])("a call that waits for the previous leader fails once %s leads", async (_, serving) => {
  const { clock, forwarded, call } = setUp();
  clock.nowMs = 500;
  forwarded.sweep(serving);
  expect(await call).toBe("leader.lost");
});

test.each([
  ["no other leader is known", 5_000, null],
  ["its leader still leads", 5_000, byA],
  ["the leader may be transferring leadership", 499, byB],
])("a forwarded call keeps waiting while %s", async (_, waitedMs, serving) => {
  const { clock, forwarded, answer, call } = setUp();
  clock.nowMs = waitedMs;
  forwarded.sweep(serving);
  answer.resolve("done");
  expect(await call).toBe("done");
});
