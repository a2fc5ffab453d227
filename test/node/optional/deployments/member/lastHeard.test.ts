import { expect, test } from "vitest";
import { createLastHeard } from "../../../../../node/src/optional/deployments/member/lastHeard.ts";

function createObserver() {
  let nowMs = 1_000_000;
  const silence = createLastHeard(() => nowMs);
  const other = (beat: string, silentMs = 0) => [
    {
      slot: 1,
      member: "0xb",
      capacity: null,
      sealed: null,
      reason: null,
      beat,
      silentMs,
      heardSince: 1,
      standing: "member" as const,
    },
  ];
  /** @returns what is reported about the other member after this time */
  const after = (ms: number, beat: string, silentMs?: number, disconnectedMs = 0) => {
    nowMs += ms;
    silence.observe(other(beat), disconnectedMs);
    return silence.listReportable(other(beat, silentMs));
  };
  return { silence, after };
}

test("a member counts as silent 10 s after its last heartbeat", () => {
  const { after } = createObserver();
  expect(after(0, "1")).toEqual({});
  expect(after(9_999, "2")).toEqual({});
  expect(after(9_999, "2")).toEqual({});
  expect(after(1, "2")).toEqual({ "0xb": { beat: "2", ms: 10_000 } });
});

test("a silent member is reported again once its silence has grown by 5 s", () => {
  const { after } = createObserver();
  after(0, "1");
  expect(after(12_000, "1", 10_000)).toEqual({});
  expect(after(3_000, "1", 10_000)).toEqual({ "0xb": { beat: "1", ms: 15_000 } });
});

test("an outage that also stops this member's own heartbeats does not count as silence", () => {
  const { after } = createObserver();
  after(0, "1");
  after(3_000, "1");
  for (let second = 1; second < 10; second += 1)
    expect(after(1_000, "1", 0, second * 1_000)).toEqual({});
  expect(after(3_999, "1")).toEqual({});
  expect(after(1, "1")).toEqual({ "0xb": { beat: "1", ms: 10_000 } });
});

test("a member that was disconnected measures other members' silence from when it reconnected", () => {
  const { silence, after } = createObserver();
  after(0, "1");
  silence.reset();
  expect(after(60_000, "1")).toEqual({});
  expect(after(10_000, "1")).toEqual({ "0xb": { beat: "1", ms: 10_000 } });
});
