import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Checkpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { emptyFrontier } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { Body, Entry } from "../../../../node/src/consensus/state/entry.ts";
import { type Hash, hash, noHash } from "../../../../node/src/consensus/state/ids.ts";
import type { Position } from "../../../../node/src/consensus/state/log.ts";
import { noMembership } from "../../../../node/src/consensus/state/membership.ts";
import { boot } from "../../../../node/src/consensus/state/replica.ts";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import {
  createReplicated,
  type Replicated,
} from "../../../../node/src/runtime/state/replicated.ts";
import {
  createIncrementProposer,
  largePuts,
  storeOptions,
  versionRaised,
} from "../../../support/storeCommands.ts";
import { makeBoot, makeEntries, makeSetup } from "../../consensus/support.ts";

const mark: Body = { kind: "mark" };
const makeCheckpoint = (index: number, stateHash: Hash): Body => ({
  kind: "checkpoint",
  checkpoint: { beginning: noHash, index, logRoot: noHash, stateHash },
});
const entries = (bodies: readonly Body[], after?: Position): Entry[] =>
  makeEntries(
    bodies.map((body) => [1, body]),
    after,
  );

/** A replica, with the state hashes and divergences that it reports. */
function setUp() {
  // Apply committed entries at once, however busy the machine is.
  const replicated = createReplicated({ ...storeOptions, turnMs: Number.POSITIVE_INFINITY });
  const hashed: { index: number; stateHash: Hash }[] = [];
  const divergences: { checkpoint: Checkpoint; own: Hash }[] = [];
  const commit = (committed: readonly Entry[]): void =>
    replicated.commit(committed, {
      onOutcome: () => undefined,
      onStateHashed: (index, stateHash) => hashed.push({ index, stateHash }),
      onDivergence: (checkpoint, own) => divergences.push({ checkpoint, own }),
      onApplied: () => undefined,
    });
  return { replicated, hashed, divergences, commit };
}

function hashAt(replicated: Replicated, index: number): Hash | undefined {
  let own: Hash | undefined;
  replicated.stateHashAt(index, (known) => {
    own = known;
  });
  return own;
}

function takeSnapshot(replicated: Replicated, at: Position): Promise<Snapshot> {
  return new Promise((resolve) => {
    replicated.capture(1, ({ state }) =>
      resolve({ at, membership: noMembership, tree: emptyFrontier, state: new Uint8Array(state) }),
    );
  });
}

test("a checkpoint mark's state hash is computed at the mark's index, and can be read later", () => {
  const { replicated, hashed, commit } = setUp();
  const raise = createIncrementProposer();
  commit(entries([raise(1), mark, raise(2), mark, mark]));
  const [first, second, third] = hashed.map(({ stateHash }) => stateHash);
  expect(hashed.map(({ index }) => index)).toEqual([2, 4, 5]);
  expect([1, 2, 3, 4, 5].map((index) => hashAt(replicated, index))).toEqual([
    undefined,
    first,
    undefined,
    second,
    third,
  ]);
  expect(second).not.toBe(first);
  // A mark does not change the state.
  expect(third).toBe(second);
});

test("only the state hashes of the latest checkpoint marks are kept", () => {
  const { replicated, commit } = setUp();
  commit(entries(Array.from({ length: 40 }, () => mark)));
  expect(hashAt(replicated, 24)).toBeUndefined();
  expect(hashAt(replicated, 25)).toBe(hashAt(replicated, 40));
});

test("a replica restored from a snapshot computes the same state hashes, and has none for earlier checkpoint marks", async () => {
  const raise = createIncrementProposer();
  const log = entries([raise(1, "a"), mark, raise(2, "b"), raise(3), mark]);
  const one = setUp();
  const cut = log[2] ?? expect.fail();
  one.commit(log.slice(0, 3));
  const other = setUp();
  await other.replicated.restore(await takeSnapshot(one.replicated, cut));
  one.commit(log.slice(3));
  other.commit(log.slice(3));
  expect(other.hashed).toEqual(one.hashed.slice(1));
  expect(hashAt(other.replicated, 2)).toBeUndefined();

  // The state before the leader's snapshot says nothing about the state that replaced it.
  const late = setUp();
  late.commit(log.slice(0, 2));
  await late.replicated.restore(await takeSnapshot(one.replicated, log[4] ?? expect.fail()));
  expect(hashAt(late.replicated, 2)).toBeUndefined();
});

test("a checkpoint reports no divergence if it matches, or if this replica did not hash the state at its index", () => {
  const { replicated, hashed, divergences, commit } = setUp();
  const raise = createIncrementProposer();
  const log = entries([raise(1), mark]);
  commit(log);
  const own = hashed[0]?.stateHash ?? expect.fail();
  commit(entries([makeCheckpoint(2, own), makeCheckpoint(1, noHash), raise(5)], log[1]));
  expect(divergences).toEqual([]);
  expect(replicated.appliedIndex()).toBe(5);
});

test("a diverged state is detected, and no further entry is applied to it", async () => {
  const raise = createIncrementProposer();
  const before = entries([versionRaised, raise(1, "a")]);
  const [honest, diverged] = [setUp(), setUp()];
  honest.commit(before);
  diverged.commit(entries([versionRaised, createIncrementProposer()(2, "a")]));
  const restored = setUp();
  const snapshot = await takeSnapshot(diverged.replicated, before[1] ?? expect.fail());
  await restored.replicated.restore(snapshot);

  const marked = entries([mark], before[1]);
  honest.commit(marked);
  restored.commit(marked);
  const [right, wrong] = [honest, restored].map(({ hashed }) => hashed[0]?.stateHash);
  if (right === undefined || wrong === undefined) expect.fail();
  const after = entries([makeCheckpoint(3, right), raise(9)], marked[0]);
  honest.commit(after);
  restored.commit(after);

  expect(honest.divergences).toEqual([]);
  expect(honest.replicated.appliedIndex()).toBe(5);
  expect(restored.divergences).toEqual([
    { checkpoint: { beginning: noHash, index: 3, logRoot: noHash, stateHash: right }, own: wrong },
  ]);
  expect(restored.replicated.appliedIndex()).toBe(4);
});

test("the state hash after a large change, and any divergence, are reported once hashing finishes", async () => {
  const { replicated, divergences, commit } = setUp();
  const key = Array.from({ length: 2_000 }, (_, at) => String(at));
  const log = entries([
    versionRaised,
    ...key.map((each) => createIncrementProposer()(1, each)),
    mark,
  ]);
  const wrong = entries([makeCheckpoint(2_002, noHash), mark], log.at(-1));
  commit([...log, ...wrong]);
  expect(hashAt(replicated, 2_002)).toBeUndefined();
  const own = await new Promise((resolve) => replicated.stateHashAt(2_002, resolve));
  expect(own).toMatch(/^[0-9a-f]{64}$/);
  expect(divergences).toMatchObject([{ own }]);
});

test("a page of /log shows mark entries, and checkpoint entries with their content", () => {
  const { replicated, commit } = setUp();
  const log = entries([mark, makeCheckpoint(1, hash("ab".repeat(32)))]);
  commit(log);
  const replica = boot(makeSetup(makeBoot(0)), { promised: null, snapshot: null, entries: log }, 0);
  const page = replicated.readLogPage(
    { ...replica, commitIndex: 2 },
    { from: 1, limit: 10, mayRead: () => true },
  );
  const place = { term: 1, time: 1_000 };
  expect([...page.entries]).toEqual([
    { ...place, index: 1, kind: "mark", content: null, hash: log[0]?.hash },
    {
      ...place,
      index: 2,
      kind: "checkpoint",
      content: { beginning: noHash, index: 1, logRoot: noHash, stateHash: "ab".repeat(32) },
      hash: log[1]?.hash,
    },
  ]);
});

test("a log page shows an increment's result, as the first release did", () => {
  const { replicated, commit } = setUp();
  const raise = createIncrementProposer();
  const log = entries([raise(5), raise(2)]);
  commit(log);
  const replica = boot(makeSetup(makeBoot(0)), { promised: null, snapshot: null, entries: log }, 0);
  const pageFor = (mayRead: boolean) =>
    replicated.readLogPage(
      { ...replica, commitIndex: 2 },
      { from: 2, limit: 1, mayRead: () => mayRead },
    );
  expect([...pageFor(true).entries]).toMatchObject([{ application: "counter", result: 7 }]);
  expect([...pageFor(false).entries][0]).not.toHaveProperty("result");
});

test("a few large entries also trigger a snapshot", async () => {
  const { replicated, commit } = setUp();
  const bytes = new Uint8Array(16 * 1_024 * 1_024);
  const large = entries(Array<Body>(5).fill(mark)).map((entry) => ({ ...entry, bytes }));
  const captured: number[] = [];
  const capture = () => replicated.capture(1_000, ({ index }) => captured.push(index));
  commit(large.slice(0, 3));
  capture();
  commit(large.slice(3));
  capture();
  capture();
  await expect.poll(() => captured).toEqual([5]);
});

test("after a large snapshot, the next snapshot waits for an equally large log, or five times the usual number of entries", async () => {
  const { replicated, commit } = setUp();
  const heavy = new Uint8Array(8 * 1_024 * 1_024);
  const log = entries([...largePuts(5), ...Array<Body>(16).fill(mark)]).map((entry) =>
    entry.index === 17 ? { ...entry, bytes: heavy } : entry,
  );
  const captured: number[] = [];
  commit(log.slice(0, 4));
  for (const entry of log.slice(4)) {
    commit([entry]);
    replicated.capture(2, ({ index }) => captured.push(index));
    // Each turn takes at least one step, and these snapshots have fewer.
    for (let turns = 0; turns < 50; turns += 1) await nextTurn();
  }
  expect(captured).toEqual([5, 15, 17]);
});

test("a member is overloaded while over 64 MiB of entries wait for a snapshot to be written or read", async () => {
  const bytes = new Uint8Array(16 * 1_024 * 1_024);
  const marks = entries([...largePuts(40), ...Array<Body>(5).fill(mark)]);
  const [puts, large] = [marks.slice(0, 40), marks.slice(40).map((entry) => ({ ...entry, bytes }))];
  const commitLarge = ({ replicated, commit }: ReturnType<typeof setUp>) =>
    large.map((entry) => {
      commit([entry]);
      return replicated.isOverloaded();
    });
  const writer = setUp();
  writer.commit(puts);
  const writing = takeSnapshot(writer.replicated, puts.at(-1) ?? expect.unreachable());
  expect(commitLarge(writer)).toEqual([false, false, false, false, true]);
  const snapshot = await writing;
  expect(writer.replicated.isOverloaded()).toBe(false);

  const reader = setUp();
  const reading = reader.replicated.restore(snapshot);
  expect(commitLarge(reader)).toEqual([false, false, false, false, true]);
  await reading;
  await expect.poll(reader.replicated.isFullyApplied).toBe(true);
  expect(reader.replicated.isOverloaded()).toBe(false);
});
