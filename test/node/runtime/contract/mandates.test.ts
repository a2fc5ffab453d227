import { expect, test } from "vitest";
import { ChainError } from "../../../../node/src/chain/errors.ts";
import {
  type MandateEvent,
  type ReadMandates,
  trackMandates,
} from "../../../../node/src/runtime/contract/mandates.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { createChainView } from "../../../support/chainViews.ts";
import { recordingLog } from "../../../support/recorders.ts";

const { log } = recordingLog();
const names = { forToken: (tokenId: bigint) => `node${tokenId}` };

const makeBlock = (number: bigint) => ({ number, hash: "0x", timestampMs: Number(number) * 200 });
const track = (readMandates: ReadMandates) =>
  trackMandates({ readMandates, blockAt: async (number) => makeBlock(number) }, names, log);

const viewAt = (mandate: number, number: bigint): ChainView =>
  ({ view: { mandate }, members: [], block: makeBlock(number) }) as unknown as ChainView;

const makeMandateEvent = (mandate: number, leader: number): MandateEvent => ({
  mandate,
  leader,
  reason: "no-confidence",
  voters: [1, 2],
  block: mandate * 10,
  timeMs: null,
  transaction: `0x${mandate}`,
  removed: null,
});

/** A chain on which each mandate begins ten blocks after the one before. */
function createFakeChain(leaders: readonly number[]) {
  const asked: [bigint, bigint][] = [];
  const read = async (from: bigint, to: bigint) => {
    asked.push([from, to]);
    return leaders
      .map((leader, at) => makeMandateEvent(at + 1, leader))
      .filter(({ block }) => block >= from && block <= to);
  };
  return { asked, mandates: track(read) };
}

test("mandate events are queried once per change, for the blocks since the last view without it", async () => {
  const { asked, mandates } = createFakeChain([0, 2, 1]);
  mandates.onView(viewAt(2, 25n));
  await expect.poll(() => mandates.latest().map(({ leader }) => leader)).toEqual([2, 0]);
  mandates.onView(viewAt(2, 28n));
  mandates.onView(viewAt(3, 5_030n));
  await expect.poll(() => mandates.latest().length).toBe(3);
  expect(asked).toEqual([
    [0n, 25n],
    [28n, 5_030n],
  ]);
});

test("a mandate that a reorganisation reverted is forgotten", async () => {
  const { mandates } = createFakeChain([0, 2]);
  mandates.onView(viewAt(2, 25n));
  await expect.poll(() => mandates.latest().length).toBe(2);
  mandates.onView(viewAt(1, 19n));
  expect(mandates.latest().map(({ mandate }) => mandate)).toEqual([1]);
});

test("a mandate that a reorganisation gave to another leader is read again", async () => {
  const leaders = [0, 2];
  const { mandates } = createFakeChain(leaders);
  const ledBy = (leader: string) => ({ ...viewAt(2, 25n), view: { mandate: 2, leader } });
  mandates.onView(ledBy("0x2") as ChainView);
  await expect.poll(() => mandates.latest()[0]?.leader).toBe(2);
  leaders[1] = 1;
  mandates.onView(ledBy("0x1") as ChainView);
  await expect.poll(() => mandates.latest()[0]?.leader).toBe(1);
});

test("a failed read of mandate events is retried at the next read of the contract", async () => {
  let fails = true;
  const read = async () => {
    if (fails) throw new Error("no logs here");
    return [makeMandateEvent(1, 0)];
  };
  const mandates = track(read);
  mandates.onView(viewAt(1, 10n));
  await new Promise(setImmediate);
  expect(mandates.latest()).toEqual([]);
  fails = false;
  mandates.onView(viewAt(1, 10n));
  await expect.poll(() => mandates.latest().length).toBe(1);
});

test("a mandate names the members who held the slots at that time, even if a slot was reused", async () => {
  const removal = { ...makeMandateEvent(3, 0), voters: [], removed: { slot: 1, tokenId: 7n } };
  const mandates = track(async () => [makeMandateEvent(2, 1), removal, makeMandateEvent(4, 1)]);
  mandates.onView(createChainView({ tokens: [1, 2, 3], mandate: 4 }));
  await mandates.caughtUp();
  expect(mandates.latest()).toMatchObject([
    { mandate: 4, leaderName: "node2", voterNames: ["node2", "node3"], transaction: "0x4" },
    { mandate: 3, leaderName: "node1" },
    { mandate: 2, leaderName: "node7", voterNames: ["node7", "node3"] },
  ]);
});

test("the event that started a new mandate is found even if the RPC endpoint searches only a few blocks at a time", async () => {
  async function read(from: bigint, to: bigint): Promise<readonly MandateEvent[]> {
    if (to - from >= 5n) throw new ChainError({ code: "chain.tooLarge", reason: "" }, "too large");
    return [makeMandateEvent(1, 0), makeMandateEvent(50, 1)].filter(
      ({ block }) => block >= from && block <= to,
    );
  }
  const mandates = track(read);
  for (const view of [viewAt(49, 100n), viewAt(49, 498n), viewAt(50, 798n)]) {
    mandates.onView(view);
    await mandates.caughtUp();
  }
  expect(mandates.latest()).toMatchObject([{ mandate: 50 }]);
});

test("mandates of the last hour are found after a start, on a chain with 200 ms blocks", async () => {
  const { mandates } = createFakeChain([0, 2]);
  mandates.onView(viewAt(2, 18_010n));
  await mandates.caughtUp();
  expect(mandates.latest().map(({ mandate }) => mandate)).toEqual([2, 1]);
});

test("a mandate whose event comes 16 s late is searched again", async () => {
  const leaders = [0];
  const { mandates } = createFakeChain(leaders);
  for (const view of [viewAt(1, 15n), viewAt(2, 20n), viewAt(2, 99n)]) {
    mandates.onView(view);
    await new Promise(setImmediate);
  }
  leaders.push(2);
  mandates.onView(viewAt(2, 100n));
  await mandates.caughtUp();
  expect(mandates.latest().map(({ mandate }) => mandate)).toEqual([2, 1]);
});
