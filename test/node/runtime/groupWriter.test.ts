/** Writes and messages that queue in memory while the disk is stalled. */
import { expect, test } from "vitest";
import type { Send, Write } from "../../../node/src/consensus/effect.ts";
import { append, compact, logAfter, origin } from "../../../node/src/consensus/state/log.ts";
import { createGroupWriter, heldSendsMax } from "../../../node/src/runtime/groupWriter.ts";
import { closedError } from "../../../node/src/storage/writeRetrier.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { b } from "../consensus/boots.ts";
import { makeReport } from "../consensus/support.ts";
import {
  firstEntries,
  makeAppendWrite,
  openTestJournal,
  promised,
  snapshotAt,
} from "../storage/sample.ts";

const entries = firstEntries(100);
const makeSnapshot = (index: number) => snapshotAt(entries[index - 1] ?? expect.fail());
const makeEntriesWrite = (from: number, to: number) => makeAppendWrite(entries.slice(from, to));

/** A writer whose first group, with entry 1, does not reach the journal until `release`. */
async function stalledWriter() {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  const { promise: released, resolve } = Promise.withResolvers<void>();
  const groups: (readonly Write[])[] = [];
  const sent: Send[] = [];
  let durableIndex = 0;
  async function write(writes: readonly Write[]): Promise<void> {
    groups.push(writes);
    await released;
    await journal.write(writes);
  }
  const writer = createGroupWriter(
    { journal: { write }, send: (one) => sent.push(one), onInternalError: () => expect.fail() },
    ({ lastIndex }) => {
      durableIndex = lastIndex;
    },
  );
  /** The replica's log holds the entries after `before`, up to `last`. */
  function persist(writes: readonly Write[], before: number, last: number): void {
    const log = compact(append(logAfter(origin), entries.slice(0, last)), before);
    writer.persist({ kind: "persist", writes }, { log, promised: null });
    writer.flush();
  }
  async function release(lastIndex: number) {
    resolve();
    await expect.poll(() => durableIndex).toBe(lastIndex);
    await journal.close();
    return (await openTestJournal(directory)).journal.recovered;
  }
  persist([makeEntriesWrite(0, 1)], 0, 1);
  return { writer, persist, release, groups, sent };
}

test("a snapshot replaces queued entries that the replica has compacted, and nothing is lost", async () => {
  const { persist, release, groups } = await stalledWriter();
  persist([{ kind: "promise", promised: promised(4) }, makeEntriesWrite(1, 90)], 0, 90);
  persist([{ kind: "snapshot", snapshot: makeSnapshot(80), keepAfter: 70 }], 70, 90);
  persist([makeEntriesWrite(90, 100)], 70, 100);

  const recovered = await release(100);
  expect(recovered).toEqual({
    promised: promised(4),
    snapshot: makeSnapshot(80),
    entries: entries.slice(80),
  });
  const written = groups.flat().flatMap((one) => (one.kind === "entries" ? one.entries : []));
  expect(written).toHaveLength(1 + 20);
});

test("a snapshot is written in addition to queued entries that the replica still has", async () => {
  const { persist, release, groups } = await stalledWriter();
  persist([makeEntriesWrite(1, 90)], 0, 90);
  persist([{ kind: "snapshot", snapshot: makeSnapshot(80), keepAfter: 1 }], 1, 90);
  await release(90);
  expect(groups.flat().map(({ kind }) => kind)).toEqual(["entries", "snapshot", "entries"]);
});

test("only the newest of the leader's snapshots stays in the write queue", async () => {
  const { persist, release, groups } = await stalledWriter();
  for (const index of [20, 40, 60]) {
    persist([{ kind: "install", snapshot: makeSnapshot(index) }], index, index);
  }
  expect((await release(60)).snapshot).toEqual(makeSnapshot(60));
  expect(groups.flat().map(({ kind }) => kind)).toEqual(["entries", "install"]);
});

test("a queued write that clears a disk's damage mark still runs, after the snapshot that replaces the queued entries", async () => {
  const { persist, release, groups } = await stalledWriter();
  persist([makeEntriesWrite(1, 90), { kind: "clear-damage" }], 0, 90);
  persist([{ kind: "snapshot", snapshot: makeSnapshot(80), keepAfter: 70 }], 70, 90);
  await release(90);
  expect(groups[1]?.map(({ kind }) => kind)).toEqual(["install", "entries", "clear-damage"]);
});

test("only the newest outgoing messages are kept while the disk is stalled", async () => {
  const { writer, release, sent } = await stalledWriter();
  const count = 3 * heldSendsMax;
  for (let commitIndex = 1; commitIndex <= count; commitIndex += 1) {
    writer.send({ kind: "send", to: b, message: makeReport(1, { commitIndex }), after: "durable" });
  }
  expect(sent).toEqual([]);
  await release(1);
  expect(sent.length).toBeLessThanOrEqual(heldSendsMax);
  expect(sent.at(-1)?.message).toMatchObject({ commitIndex: count });
});

test("a snapshot that is abandoned because the journal closes is not an internal error, but any other failure is", async () => {
  const other = new Error("a defect");
  const errors = [closedError("data"), other];
  const defects: unknown[] = [];
  const writer = createGroupWriter(
    {
      journal: { write: () => Promise.reject(errors.shift()) },
      send: () => undefined,
      onInternalError: (error) => defects.push(error),
    },
    () => undefined,
  );
  for (const index of [10, 20]) {
    const writes: Write[] = [{ kind: "snapshot", snapshot: makeSnapshot(index), keepAfter: index }];
    writer.persist({ kind: "persist", writes }, { log: logAfter(origin), promised: null });
  }
  await expect.poll(() => defects).toEqual([other]);
});

test("a snapshot that waits in the next group does not overwrite a later one", async () => {
  const { persist, release } = await stalledWriter();
  persist([makeEntriesWrite(1, 90)], 0, 90);
  persist([{ kind: "snapshot", snapshot: makeSnapshot(80), keepAfter: 70 }], 70, 90);
  persist([{ kind: "snapshot", snapshot: makeSnapshot(85), keepAfter: 75 }], 75, 90);

  expect(await release(90)).toMatchObject({
    snapshot: makeSnapshot(85),
    entries: entries.slice(85, 90),
  });
});
