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
  expect(await countReadsDuring(10_000)).toBe(20);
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

test("an unreachable endpoint is polled every five seconds at first, and twice a minute in a long outage", async () => {
  isUnreachable = true;
  await countReadsDuring(minuteMs);
  expect(await countReadsDuring(minuteMs)).toBe(12);
  await countReadsDuring(20 * minuteMs);
  expect(await countReadsDuring(10 * minuteMs)).toBe(20);
});

test("a peer that connects after a long standstill makes the node read at once", async () => {
  isCalm = false;
  await countReadsDuring(40 * minuteMs);
  expect(await countReadsDuring(10 * minuteMs)).toBe(10);
  watch.speedUp();
  expect(await countReadsDuring(2_000)).toBeGreaterThanOrEqual(3);
});

test("endless hints and doubts use up their budgets, but do not slow down an election", async () => {
  setInterval(watch.speedUp, 1_000);
  setInterval(watch.refresh, 1_000);
  await countReadsDuring(10 * minuteMs);
  expect(await countReadsDuring(10 * minuteMs)).toBeLessThanOrEqual(25);
  isCalm = false;
  expect(await countReadsDuring(10_000)).toBeGreaterThanOrEqual(19);
  isCalm = true;
  await countReadsDuring(1_000);
  watch.refresh("change");
  expect(await countReadsDuring(0)).toBe(1);
});

test("endless hints do not keep the other budgets empty", async () => {
  setInterval(watch.speedUp, 1_000);
  const doubts = setInterval(watch.refresh, 1_000);
  await countReadsDuring(10 * minuteMs);
  clearInterval(doubts);
  await countReadsDuring(30 * minuteMs);
  setInterval(watch.refresh, 1_000);
  expect(await countReadsDuring(10_000)).toBeGreaterThanOrEqual(9);
});
