/** The behaviour of every journal, whatever it is made of. */
import { describe, expect, test } from "vitest";
import type { Write } from "../../../node/src/consensus/effect.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import type { Journal, Recovered } from "../../../node/src/runtime/ports.ts";
import {
  entriesAfter,
  firstEntries,
  makeAppendWrite,
  makeEntriesOfEveryKind,
  makeTree,
  promised,
  snapshotAt,
} from "./sample.ts";

export type JournalMaker = {
  open(): Promise<Journal>;
  /** Ends the process without closing the journal that was opened last. */
  crash(): Promise<void>;
};

export function journalContract(name: string, make: () => JournalMaker): void {
  describe(name, () => {
    logContract(make);
    snapshotContract(make);
    orderContract(make);
    restartContract(make);
  });
}

function logContract(make: () => JournalMaker): void {
  test("a new journal is empty and healthy", async () => {
    const journal = await make().open();
    expect(journal.recovered).toEqual({ promised: null, snapshot: null, entries: [] });
    expect(journal.health()).toEqual({ ok: true });
    await journal.close();
  });

  test("entries are recovered as they were written", async () => {
    const entries = firstEntries(30);
    const recovered = await afterRestart(
      make,
      [makeAppendWrite(entries.slice(0, 1))],
      [makeAppendWrite(entries.slice(1, 20))],
      [makeAppendWrite(entries.slice(20))],
    );
    expect(recovered.entries).toEqual(entries);
  });

  test("entries of every kind are recovered", async () => {
    const entries = makeEntriesOfEveryKind();
    const recovered = await afterRestart(make, [makeAppendWrite(entries)]);
    expect(recovered.entries).toEqual(entries);
  });

  test("the latest promised term is recovered", async () => {
    const recovered = await afterRestart(
      make,
      [{ kind: "promise", promised: promised(1) }],
      [{ kind: "promise", promised: promised(2) }],
      [{ kind: "promise", promised: promised(9) }],
    );
    expect(recovered.promised).toEqual(promised(9));
  });

  test("new entries replace all entries after the index that they follow", async () => {
    const old = firstEntries(30, "old");
    const replacing = entriesAfter(at(old, 10), 5, "new");
    const recovered = await afterRestart(
      make,
      [makeAppendWrite(old)],
      [makeAppendWrite(replacing)],
    );
    expect(recovered.entries).toEqual([...old.slice(0, 10), ...replacing]);
  });

  test("a write without entries truncates the log at its index", async () => {
    const entries = firstEntries(30);
    const cut: Write = { kind: "entries", after: 4, entries: [] };
    const recovered = await afterRestart(make, [makeAppendWrite(entries)], [cut]);
    expect(recovered.entries).toEqual(entries.slice(0, 4));
  });
}

function snapshotContract(make: () => JournalMaker): void {
  test("a snapshot replaces the entries up to its index", async () => {
    const entries = firstEntries(60);
    const snapshot = snapshotAt(at(entries, 40));
    const recovered = await afterRestart(
      make,
      [makeAppendWrite(entries.slice(0, 50))],
      [{ kind: "snapshot", snapshot, keepAfter: 35 }],
      [makeAppendWrite(entries.slice(50))],
    );
    expect(recovered).toEqual({ promised: null, snapshot, entries: entries.slice(40) });
  });

  test("the latest snapshot is recovered, even if it is at the very end of the log", async () => {
    const entries = firstEntries(60);
    const recovered = await afterRestart(
      make,
      [makeAppendWrite(entries)],
      [{ kind: "snapshot", snapshot: snapshotAt(at(entries, 20)), keepAfter: 0 }],
      [{ kind: "snapshot", snapshot: snapshotAt(at(entries, 60)), keepAfter: 60 }],
    );
    const snapshot = snapshotAt(at(entries, 60));
    expect(recovered).toEqual({ promised: null, snapshot, entries: [] });
  });

  test("an installed snapshot replaces the whole log, including later entries", async () => {
    const old = firstEntries(30, "old");
    const others = firstEntries(12, "other");
    const snapshot = snapshotAt(at(others, 10));
    const recovered = await afterRestart(
      make,
      [makeAppendWrite(old)],
      [{ kind: "install", snapshot }],
      [makeAppendWrite(others.slice(10))],
    );
    expect(recovered).toEqual({ promised: null, snapshot, entries: others.slice(10) });
  });

  test.for(["snapshot", "install"] as const)(
    "a %s with another log's Merkle tree is refused as a broken invariant",
    async (kind) => {
      const journal = await make().open();
      const entries = firstEntries(10);
      await journal.write([makeAppendWrite(entries)]);
      const snapshot = { ...snapshotAt(at(entries, 10)), tree: makeTree(9) };
      await expect(journal.write([{ kind, snapshot, keepAfter: 0 }])).rejects.toThrow(
        "a snapshot at 10 with the tree of 9 entries",
      );
      await journal.close();
    },
  );

  test("an installed snapshot of the same log also drops the entries after it", async () => {
    const entries = firstEntries(30);
    const snapshot = snapshotAt(at(entries, 10));
    const recovered = await afterRestart(
      make,
      [makeAppendWrite(entries)],
      [{ kind: "install", snapshot }],
    );
    expect(recovered.entries).toEqual([]);
  });
}

function orderContract(make: () => JournalMaker): void {
  test("a snapshot that is taken while another snapshot is being installed is written after it", async () => {
    const maker = make();
    const journal = await maker.open();
    const entries = firstEntries(20);
    const newer = snapshotAt(at(entries, 20));
    await Promise.all([
      journal.write([{ kind: "install", snapshot: snapshotAt(at(entries, 10)) }]),
      journal.write([makeAppendWrite(entries.slice(10))]),
      journal.write([{ kind: "snapshot", snapshot: newer, keepAfter: 20 }]),
    ]);
    await journal.close();
    const again = await maker.open();
    expect(again.recovered).toEqual({ promised: null, snapshot: newer, entries: [] });
    await again.close();
  });

  test("the writes of one call take effect in their order", async () => {
    const entries = firstEntries(20);
    const snapshot = snapshotAt(at(entries, 15));
    const recovered = await afterRestart(make, [
      makeAppendWrite(entries.slice(0, 10)),
      { kind: "promise", promised: promised(4) },
      makeAppendWrite(entries.slice(10)),
      { kind: "snapshot", snapshot, keepAfter: 15 },
      { kind: "entries", after: 18, entries: [] },
      { kind: "promise", promised: promised(5) },
    ]);
    expect(recovered).toEqual({
      promised: promised(5),
      snapshot,
      entries: entries.slice(15, 18),
    });
  });

  test("overlapping calls are applied in order", async () => {
    const maker = make();
    const journal = await maker.open();
    const entries = firstEntries(200);
    const resolved: number[] = [];
    const calls = entries.map(async (entry) => {
      await journal.write([makeAppendWrite([entry])]);
      resolved.push(entry.index);
    });
    await Promise.all(calls);
    await journal.close();
    expect(resolved).toEqual(entries.map(({ index }) => index));
    const again = await maker.open();
    expect(again.recovered.entries).toEqual(entries);
    await again.close();
  });

  test("closing waits for earlier writes", async () => {
    const maker = make();
    const journal = await maker.open();
    const writing = journal.write([makeAppendWrite(firstEntries(3))]);
    await journal.close();
    await expect(writing).resolves.toBeUndefined();
    const again = await maker.open();
    expect(again.recovered.entries).toEqual(firstEntries(3));
    await again.close();
  });

  test("a closed journal refuses writes", async () => {
    const journal = await make().open();
    await journal.close();
    await expect(journal.write([])).rejects.toThrow(/closed/);
  });
}

function restartContract(make: () => JournalMaker): void {
  test("completed writes survive a crash", async () => {
    const maker = make();
    const entries = firstEntries(40);
    const snapshot = snapshotAt(at(entries, 20));
    const journal = await maker.open();
    await journal.write([makeAppendWrite(entries.slice(0, 30))]);
    await journal.write([{ kind: "promise", promised: promised(3) }]);
    await journal.write([{ kind: "snapshot", snapshot, keepAfter: 20 }]);
    await journal.write([makeAppendWrite(entries.slice(30))]);
    await maker.crash();
    const again = await maker.open();
    expect(again.recovered).toEqual({
      promised: promised(3),
      snapshot,
      entries: entries.slice(20),
    });
    await again.close();
  });

  test("a recovered log can be appended to", async () => {
    const maker = make();
    const entries = firstEntries(50);
    for (let from = 0; from < 50; from += 10) {
      const journal = await maker.open();
      expect(journal.recovered.entries).toEqual(entries.slice(0, from));
      await journal.write([makeAppendWrite(entries.slice(from, from + 10))]);
      await journal.close();
    }
    const last = await maker.open();
    expect(last.recovered.entries).toEqual(entries);
    await last.close();
  });
}

/** What a restart finds after these calls. Each was awaited. */
async function afterRestart(
  make: () => JournalMaker,
  ...calls: readonly (readonly Write[])[]
): Promise<Recovered> {
  const maker = make();
  const journal = await maker.open();
  for (const writes of calls) await journal.write(writes);
  await journal.close();
  const { recovered, close } = await maker.open();
  await close();
  return recovered;
}

function at(entries: readonly Entry[], index: number): Entry {
  const entry = entries.find((candidate) => candidate.index === index);
  if (entry === undefined) throw new Error(`the sample has no entry ${index}`);
  return entry;
}
