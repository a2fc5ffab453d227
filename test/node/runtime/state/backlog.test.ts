import { expect, test } from "vitest";
import { emptyFrontier } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { noMembership } from "../../../../node/src/consensus/state/membership.ts";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import { createBacklog } from "../../../../node/src/runtime/state/backlog.ts";
import type { Steps } from "../../../../node/src/store/steps.ts";

const snapshotAt = (index: number): Snapshot => ({
  at: { index, term: term(1), hash: noHash },
  membership: noMembership,
  tree: emptyFrontier,
  state: new Uint8Array(),
});

/** A snapshot is being read until the test sets the result in `readable`. */
function setUp() {
  const [happened, readable] = [[] as string[], new Map<number, boolean>()];
  function* read({ at }: Snapshot): Steps<boolean> {
    while (!readable.has(at.index)) yield;
    return readable.get(at.index) === true;
  }
  const backlog = createBacklog({ read, onRead: ({ at }) => happened.push(`state ${at.index}`) });
  /** Work that takes this many turns of the event loop. */
  const add = (name: string, turns = 1) => {
    let left = turns;
    backlog.add(() => {
      left -= 1;
      happened.push(left === 0 ? name : `some of ${name}`);
      return left === 0;
    });
  };
  return { backlog, add, happened, readable };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

test("entries committed while a snapshot is read are applied after it, in order", async () => {
  const { backlog, add, happened, readable } = setUp();
  const restored = backlog.restore(snapshotAt(5));
  add("6");
  add("7");
  expect(backlog.isEmpty()).toBe(false);
  readable.set(5, true);
  await restored;
  add("8");
  while (!backlog.isEmpty()) await turn();
  expect(happened).toEqual(["state 5", "6", "7", "8"]);
});

test("a later snapshot replaces the one being read, and the work queued behind it", async () => {
  const { backlog, add, happened, readable } = setUp();
  void backlog.restore(snapshotAt(5));
  add("6");
  const later = backlog.restore(snapshotAt(9));
  add("10");
  for (const index of [5, 9]) readable.set(index, true);
  await later;
  while (!backlog.isEmpty()) await turn();
  expect(happened).toEqual(["state 9", "10"]);
});

test("restoring an unreadable snapshot fails, and nothing is applied after it", async () => {
  const { backlog, add, happened, readable } = setUp();
  readable.set(5, false);
  await expect(backlog.restore(snapshotAt(5))).rejects.toThrow("the snapshot at index 5");
  add("6");
  await turn();
  expect(happened).toEqual([]);
});

test("long work runs over several event loop turns, and later work waits for it", async () => {
  const { backlog, add, happened } = setUp();
  add("5", 3);
  add("6");
  expect(happened).toEqual(["some of 5"]);
  expect(backlog.isEmpty()).toBe(false);
  while (!backlog.isEmpty()) await turn();
  add("7");
  expect(happened).toEqual(["some of 5", "some of 5", "5", "6", "7"]);
  expect(backlog.isEmpty()).toBe(true);
});
