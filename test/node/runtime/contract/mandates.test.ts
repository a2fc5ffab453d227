import { expect, test } from "vitest";
import {
  keepMandates,
  type MandateLogged,
} from "../../../../node/src/runtime/contract/mandates.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { recordingLog } from "../../../support/recorders.ts";

const { log } = recordingLog();
const names = { ofToken: (tokenId: bigint) => `node${tokenId}` };

const viewAt = (mandate: number, number: bigint): ChainView =>
  ({ view: { mandate }, members: [], block: { number } }) as unknown as ChainView;

const begun = (mandate: number, leader: number): MandateLogged => ({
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
function chainOf(leaders: readonly number[]) {
  const asked: [bigint, bigint][] = [];
  const read = async (from: bigint, to: bigint) => {
    asked.push([from, to]);
    return leaders
      .map((leader, at) => begun(at + 1, leader))
      .filter(({ block }) => block >= from && block <= to);
  };
  return { asked, mandates: keepMandates(read, names, log) };
}

test("the chain is asked once for each news, for the blocks since the last", async () => {
  const { asked, mandates } = chainOf([0, 2, 1]);
  mandates.onView(viewAt(2, 25n));
  await expect.poll(() => mandates.latest().map(({ leader }) => leader)).toEqual([2, 0]);
  mandates.onView(viewAt(2, 28n));
  mandates.onView(viewAt(3, 5_030n));
  await expect.poll(() => mandates.latest().length).toBe(2);
  expect(asked).toEqual([
    [0n, 25n],
    [3_030n, 5_030n],
  ]);
});

test("what a reorganisation took back is forgotten", async () => {
  const { mandates } = chainOf([0, 2]);
  mandates.onView(viewAt(2, 25n));
  await expect.poll(() => mandates.latest().length).toBe(2);
  mandates.onView(viewAt(1, 19n));
  expect(mandates.latest().map(({ mandate }) => mandate)).toEqual([1]);
});

test("a mandate that a reorganisation gave to another leader is read again", async () => {
  const leaders = [0, 2];
  const { mandates } = chainOf(leaders);
  const ledBy = (leader: string) => ({ ...viewAt(2, 25n), view: { mandate: 2, leader } });
  mandates.onView(ledBy("0x2") as ChainView);
  await expect.poll(() => mandates.latest()[0]?.leader).toBe(2);
  leaders[1] = 1;
  mandates.onView(ledBy("0x1") as ChainView);
  await expect.poll(() => mandates.latest()[0]?.leader).toBe(1);
});

test("a read that fails is made again with the next view", async () => {
  let fails = true;
  const read = async () => {
    if (fails) throw new Error("no logs here");
    return [begun(1, 0)];
  };
  const mandates = keepMandates(read, names, log);
  mandates.onView(viewAt(1, 10n));
  await new Promise(setImmediate);
  expect(mandates.latest()).toEqual([]);
  fails = false;
  mandates.onView(viewAt(1, 10n));
  await expect.poll(() => mandates.latest().length).toBe(1);
});
