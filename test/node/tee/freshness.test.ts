/** Which block a proof names. */
import { expect, test } from "vitest";
import { ageByChain, selectProofBlock } from "../../../node/src/tee/freshness.ts";

const headNumber = 30_000_000n;

/** @param idleMs how long ago the newest block was mined, by this machine's clock */
async function select(blockMs: number, idleMs: number) {
  const blockAt = async (number: bigint) => ({
    number,
    hash: "0x",
    timestampMs: 1_000 * Math.floor((Number(number) * blockMs) / 1_000),
  });
  const newest = await blockAt(headNumber);
  const blocks = { head: async () => newest, blockAt };
  const { number } = await selectProofBlock(blocks, newest.timestampMs + idleMs);
  return { depth: Number(headNumber - number), ageMs: await ageByChain(number, newest, blockAt) };
}

test("a proof's block is known to a verifier that lags by three seconds, on a chain with 200 ms blocks", async () => {
  const { depth, ageMs } = await select(200, 0);
  expect(depth * 200).toBeGreaterThan(3_000);
  expect(ageMs).toBeLessThanOrEqual(5_000);
});

test.each([
  ["with 2 s blocks", 2_000, 0],
  ["with 12 s blocks", 12_000, 0],
  ["that has stopped", 200, 60_000],
  ["whose clock was moved ahead", 200, -86_400_000],
])("a proof's block is two behind the head on a chain %s", async (_, blockMs, idleMs) => {
  expect(await select(blockMs, idleMs)).toEqual({ depth: 2, ageMs: 0 });
});
