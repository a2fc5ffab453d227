/** Large entries are freed when a snapshot replaces them, unless somebody still needs them. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Input } from "../../../node/src/consensus/input.ts";
import { allocatePayload, type Entry } from "../../../node/src/consensus/state/entry.ts";
import { free, markFreeable } from "../../../node/src/consensus/state/freeable.ts";
import {
  append,
  compact,
  entryAt,
  logAfter,
  origin,
} from "../../../node/src/consensus/state/log.ts";
import { boot, type Replica } from "../../../node/src/consensus/state/replica.ts";
import { readLogPage } from "../../../node/src/runtime/calls/logPage.ts";
import { freeDroppedEntries } from "../../../node/src/runtime/freeDroppedEntries.ts";
import { createGroupWriter } from "../../../node/src/runtime/groupWriter.ts";
import type { Journal } from "../../../node/src/runtime/ports.ts";
import { createRunner } from "../../../node/src/runtime/runner.ts";
import { openMemberFiles } from "../../../node/src/runtime/state/memberFiles.ts";
import { createReplicated } from "../../../node/src/runtime/state/replicated.ts";
import type { StoreFiles } from "../../../node/src/runtime/state/storeFiles.ts";
import { createStateMachine } from "../../../node/src/stateMachine/stateMachine.ts";
import { finish } from "../../../node/src/store/steps.ts";
import { decodeFrame, encodeFrame } from "../../../node/src/transport/codec.ts";
import { createFrameReader } from "../../../node/src/transport/frame.ts";
import { recordingLog } from "../../support/recorders.ts";
import { largePuts, storeOptions } from "../../support/storeCommands.ts";
import { a, b, c } from "../consensus/boots.ts";
import { createServingCluster } from "../consensus/protocol/cluster.ts";
import { findMessages, makeEntries, makeSetup, receive } from "../consensus/support.ts";

const isFreed = (entry: Entry | undefined) => entry?.bytes.length === 0;

function makeLargeLog(count: number) {
  const entries = makeEntries(largePuts(count).map((body) => [1, body]));
  const log = append(logAfter(origin), entries);
  return { entries, log, dropAll: () => freeDroppedEntries(log, compact(log, count), []) };
}

function startRunner(replica: Replica, write: Journal["write"]) {
  const journal: Partial<Journal> = { write };
  const runner = createRunner({
    machineGuard: { filter: (next) => next, release: () => [] },
    replica,
    journal: journal as Journal,
    send: () => undefined,
    executeBatch: () => expect.unreachable(),
    uncommitted: () => 0,
    isReady: () => true,
    isOverloaded: () => false,
    isAwaited: () => true,
    clock: () => ({ monotonicMs: 0, wallMs: 0 }),
    tickMs: 2 ** 30,
    onInternalError: (error) => expect.unreachable(String(error)),
  });
  runner.start({ perform: () => undefined, pauseAfter: () => 0 });
  onTestFinished(() => void runner.stop());
  return runner;
}

/** A follower that has committed entries 2 and 3, which came in one frame over the real codec. */
async function startFollower(write: Journal["write"]) {
  const cluster = createServingCluster([a, b, c]);
  const commands = [0, 1].map((ticket) => ({ ticket, payload: new Uint8Array(20_000).fill(7) }));
  const effects = cluster.take(a, { kind: "propose", wallMs: 2_000, commands });
  const [first = expect.unreachable()] = findMessages(effects, "append", b);
  const entries = [2, 3].flatMap((index) => entryAt(cluster.replica(a).log, index) ?? []);
  const bytes = encodeFrame({ kind: "message", message: { ...first, entries, commitIndex: 3 } });
  const runner = startRunner(cluster.replica(b), write);
  const reader = createFrameReader(bytes.length, (body) => {
    const frame = decodeFrame(body, makeSetup(b).digest);
    if (frame.kind === "message") runner.input(receive(a, frame.message));
    return null;
  });
  for (const chunk of [bytes.subarray(0, 100), bytes.subarray(100)]) reader.push(chunk);
  await nextTurn();
  const received = [2, 3].map((index) => entryAt(runner.replica().log, index));
  return async (index: number) => {
    const input: Input = {
      kind: "state-captured",
      index,
      state: Uint8Array.of(1),
      tailBytesMax: 0,
    };
    runner.input(input);
    await nextTurn();
    expect(runner.replica().log.before.index).toBe(index);
    return received.map(isFreed);
  };
}

test("a follower frees a frame once the log has dropped all its entries", async () => {
  const dropUpTo = await startFollower(async () => undefined);
  expect(await dropUpTo(2)).toEqual([false, false]);
  expect(await dropUpTo(3)).toEqual([true, true]);
});

test("entries that a slow disk has not written yet are not freed", async () => {
  const dropUpTo = await startFollower(() => new Promise(() => undefined));
  expect(await dropUpTo(3)).toEqual([false, false]);
});

test("entries in a message that waits for the disk are not freed", () => {
  const { entries, log } = makeLargeLog(2);
  const journal = { write: () => new Promise<void>(() => undefined) };
  const ignore = () => undefined;
  const writer = createGroupWriter({ journal, send: ignore, onInternalError: ignore }, ignore);
  writer.persist({ kind: "persist", writes: [{ kind: "clear-damage" }] }, { log, promised: null });
  const message = {
    kind: "fetched",
    term: log.last.term,
    after: origin,
    entries: entries.slice(0, 1),
  } as const;
  writer.send({ kind: "send", to: b, message, after: "durable" });
  freeDroppedEntries(log, compact(log, 2), writer.listEntries());
  expect(entries.map(isFreed)).toEqual([false, true]);
});

test("a page of the log can still be sent after its entries were dropped", () => {
  const { entries, log, dropAll } = makeLargeLog(2);
  const empty = boot(makeSetup(a), { promised: null, snapshot: null, entries: [] }, 0);
  const page = readLogPage(
    { ...empty, log, commitIndex: 2 },
    { from: 1, limit: 1, mayRead: () => true },
  );
  dropAll();
  expect(entries.map(isFreed)).toEqual([false, true]);
  expect([...page.entries]).toMatchObject([{ content: { writes: [{ put: "0" }] } }]);
});

test("a rescue can still apply entries that were dropped meanwhile", () => {
  const { log, dropAll } = makeLargeLog(2);
  const steps = createReplicated(storeOptions).rebuild(log);
  dropAll();
  expect(finish(steps).store.data.keyCount).toBe(2);
});

test("a member that copies a snapshot can still read its own commands that were dropped meanwhile", async () => {
  const { entries, log, dropAll } = makeLargeLog(2);
  const empty = boot(makeSetup(a), { promised: null, snapshot: null, entries: [] }, 0);
  const openStoreFiles = vi.fn<Journal["openStoreFiles"]>(() => ({}) as StoreFiles);
  openMemberFiles(
    {
      journal: { openStoreFiles },
      sealKeys: { current: () => expect.unreachable(), accepted: () => [] },
      services: [],
      log: recordingLog().log,
      replica: () => ({ ...empty, log }),
      peers: () => null,
      report: () => undefined,
      onInternalError: (error) => expect.unreachable(String(error)),
    },
    () => createReplicated(storeOptions),
  );
  const ownState = await openStoreFiles.mock.lastCall?.[0].readOwnState();
  dropAll();
  expect(entries.map(isFreed)).toEqual([false, false]);
  expect(ownState?.listCommands()).toHaveLength(2);
});

test("applying a freed entry is an error, and not an entry without writes", () => {
  const { entries, dropAll } = makeLargeLog(1);
  const [entry = expect.unreachable()] = entries;
  const payload = entry.body.kind === "command" ? entry.body.payload : expect.unreachable();
  dropAll();
  expect(() => createStateMachine(storeOptions).apply({ ...entry, payload })).toThrow(
    "after it was freed",
  );
});

test("a large payload becomes its entry's memory, but only once", () => {
  const body = { kind: "command", payload: allocatePayload(20_000).fill(7) } as const;
  const entries = makeEntries([
    [1, body],
    [1, body],
  ]);
  expect(entries.map(({ bytes }) => bytes.buffer === body.payload.buffer)).toEqual([true, false]);
  const copied = { ...body, payload: body.payload.slice() };
  const expected = makeEntries([
    [1, copied],
    [1, copied],
  ]);
  expect(entries.map(({ hash }) => hash)).toEqual(expected.map(({ hash }) => hash));
});

test("a buffer is not freed through a view of only a part of it, or without a mark", () => {
  const bytes = new Uint8Array(40_000);
  free(bytes);
  free(markFreeable(bytes.subarray(1)));
  expect(bytes.length).toBe(40_000);
});
