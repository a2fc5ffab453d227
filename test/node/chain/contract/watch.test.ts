/** How often the contract is read: endpoints count their calls, but no change may be missed. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Watch, watchChain } from "../../../../node/src/chain/contract/watch.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { makeBoot, makeRoster, makeView } from "../../consensus/support.ts";

const view: ChainView = {
  view: makeView(makeRoster([makeBoot(0)]), 1, makeBoot(0)),
  members: [],
  pending: [],
  owner: "0x",
  workloads: [],
  block: { number: 1n, hash: "0x", timestampMs: 0 },
};
const minuteMs = 60_000;
let stop: AbortController;
let isCalm: boolean;
let isUnreachable: boolean;
let reads: number;
let watch: Watch;

beforeEach(() => {
  vi.useFakeTimers();
  stop = new AbortController();
  [isCalm, isUnreachable, reads] = [true, false, 0];
  watch = watchChain({
    chain: { read: () => read() },
    pollMs: minuteMs,
    isCalm: () => isCalm,
    onView: () => undefined,
    onError: () => undefined,
    signal: stop.signal,
  });
});
afterEach(async () => {
  stop.abort();
  await watch.ended;
  vi.useRealTimers();
});

async function read(): Promise<ChainView> {
  reads += 1;
  if (isUnreachable) throw unreachable("nobody answers");
  return view;
}

async function countReadsDuring(ms: number): Promise<number> {
  const before = reads;
  await vi.advanceTimersByTimeAsync(ms);
  return reads - before;
}

test("the contract is read once a minute while no change is expected", async () => {
  await countReadsDuring(10 * minuteMs);
  expect(await countReadsDuring(60 * minuteMs)).toBe(60);
});

test("the contract is read twice a second while a change is expected", async () => {
  await countReadsDuring(10 * minuteMs);
  isCalm = false;
  expect(await countReadsDuring(1_000)).toBeGreaterThanOrEqual(1);
  expect(await countReadsDuring(minuteMs)).toBe(120);
  isCalm = true;
  expect(await countReadsDuring(5 * minuteMs)).toBeLessThan(25);
});

test("a hint of a change triggers an early read of the contract, and repeated hints are rate-limited", async () => {
  await countReadsDuring(10 * minuteMs);
  watch.speedUp();
  expect(await countReadsDuring(500)).toBe(1);
  await countReadsDuring(10 * minuteMs);
  const before = reads;
  for (let at = 0; at < 600; at += 1) {
    watch.speedUp();
    await vi.advanceTimersByTimeAsync(100);
  }
  expect(reads - before).toBeLessThan(60);
});

test("an unreachable endpoint is polled every five seconds, even if no change is expected", async () => {
  isUnreachable = true;
  await countReadsDuring(10 * minuteMs);
  expect(await countReadsDuring(minuteMs)).toBe(12);
});
