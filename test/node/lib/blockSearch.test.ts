import * as fc from "fast-check";
import { expect, test } from "vitest";
import { findBlockByAge } from "../../../node/src/lib/blockSearch.ts";

async function search(newestNumber: number, getTimeMs: (number: number) => number, ageMs: number) {
  let calls = 0;
  const at = (number: bigint) => ({
    number,
    timestampMs: 1_000 * Math.floor(getTimeMs(Number(number)) / 1_000),
  });
  const newest = at(BigInt(newestNumber));
  const block = await findBlockByAge(newest, ageMs, async (number) => {
    calls += 1;
    return at(number);
  });
  return { calls, block, foundAgeMs: newest.timestampMs - (block?.timestampMs ?? Number.NaN) };
}

test.each([
  [200, 1],
  [2_000, 2],
  [12_000, 2],
])(
  "a block of a minute ago is found on a chain with %i ms blocks in %i calls",
  async (blockMs, calls) => {
    const found = await search(30_000_003, (number) => number * blockMs, 60_000);
    expect(found.calls).toBe(calls);
    expect(found.foundAgeMs).toBeGreaterThanOrEqual(60_000);
    expect(found.foundAgeMs).toBeLessThanOrEqual(75_000);
  },
);

test("the block is old enough, and not much older than necessary, at any block times", async () => {
  const gapsMs = fc.array(fc.constantFrom(0, 0, 200, 200, 2_000, 3_600_000), {
    maxLength: 2_000,
    size: "max",
  });
  await fc.assert(
    fc.property(gapsMs, fc.integer({ min: 1, max: 7_200_000 }), async (gaps, ageMs) => {
      const timesMs = [0];
      for (const gap of gaps) timesMs.push((timesMs.at(-1) ?? 0) + gap);
      const toSecond = (ms = 0) => 1_000 * Math.floor(ms / 1_000);
      const best = timesMs.findLastIndex((ms) => toSecond(timesMs.at(-1)) - toSecond(ms) >= ageMs);
      const { block, foundAgeMs, calls } = await search(
        gaps.length,
        (at) => timesMs[at] ?? 0,
        ageMs,
      );
      expect(calls).toBeLessThan(30);
      if (best < 0) expect(block).toBeNull();
      else if (block?.number !== BigInt(best)) {
        expect(foundAgeMs).toBeGreaterThanOrEqual(ageMs);
        expect(foundAgeMs).toBeLessThanOrEqual(1.25 * ageMs);
      }
    }),
  );
});
