import { expect, test } from "vitest";
import { requireRightClock } from "../../../../scripts/optional/jobs/clockCheck.ts";

const twoDaysMs = 172_800_000;

function check(clock: { readonly aheadMs: number; readonly confirmed: boolean } | undefined) {
  const time = new Date(Date.now() + (clock?.aheadMs ?? 0)).toISOString();
  const health = { ok: true, clock: clock && { time, confirmed: clock.confirmed } };
  return requireRightClock({ raw: async () => Buffer.from(JSON.stringify(health)) });
}

test.each([twoDaysMs, -twoDaysMs])(
  "no job is funded from a machine whose clock is %i ms from the cluster time",
  async (aheadMs) => {
    await expect(check({ aheadMs, confirmed: true })).rejects.toThrow("correct the clock");
  },
);

test.each([{ aheadMs: 0, confirmed: true }, { aheadMs: twoDaysMs, confirmed: false }, undefined])(
  "a clock passes if no confirmed cluster time contradicts it: %j",
  async (clock) => {
    await expect(check(clock)).resolves.toBeUndefined();
  },
);
