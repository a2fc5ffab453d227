/**
 * Whatever was written, and wherever the files are then cut or a bit flips, a restart finds a log that was durable at
 * some time, or only the snapshot, or nothing. It never finds anything else.
 */
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Write } from "../../../node/src/consensus/effect.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { origin, type Position } from "../../../node/src/consensus/state/log.ts";
import type { Journal, Recovered } from "../../../node/src/runtime/ports.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { copyAsAfterCrash, entriesAfter, openTestJournal, promised, snapshotAt } from "./sample.ts";

type Plan = {
  readonly kind: Exclude<Write["kind"], "omissions">;
  readonly back: number;
  readonly count: number;
};
/** `file` and `place` choose what is damaged: a file, and how far into it. */
type Damage = {
  readonly kind: "cut" | "flip";
  readonly file: number;
  readonly place: number;
};
type DurableState = { readonly log: readonly Entry[]; readonly promised: Recovered["promised"] };
type History = {
  readonly moments: readonly DurableState[];
  readonly snapshot: Recovered["snapshot"];
};

const planned = fc.record<Plan>({
  kind: fc.constantFrom("entries", "entries", "entries", "promise", "snapshot", "install"),
  back: fc.nat(8),
  count: fc.nat(9),
});
const script = fc.array(fc.array(planned, { minLength: 1, maxLength: 3 }), { maxLength: 14 });
const damage = fc.record<Damage>({
  kind: fc.constantFrom("cut", "flip"),
  file: fc.nat(),
  place: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
});

const damageLists = fc.array(damage, { maxLength: 2 });

test("a crash at any byte, or any flipped bit, leaves a state that was once durable", async () => {
  await fc.assert(
    fc.property(script, fc.boolean(), damageLists, async (calls, isClosed, harm) => {
      const directory = temporaryFolder();
      const { journal: first } = await openTestJournal(directory);
      const history = await runScript(first, calls);
      if (isClosed) await first.close();
      const crashedCopy = copyAsAfterCrash(directory);
      await first.close();
      for (const each of harm) applyDamage(crashedCopy, each);

      const { journal } = await openTestJournal(crashedCopy);
      const { recovered } = journal;
      expectDurableState(recovered, history, harm);
      const last = recovered.entries.at(-1) ?? recovered.snapshot?.at ?? origin;
      const more = entriesAfter(last, 4, "more");
      await journal.write([{ kind: "promise", promised: promised(100) }]);
      await journal.write([{ kind: "entries", after: last.index, entries: more }]);
      await journal.close();

      const again = await openTestJournal(crashedCopy);
      expect(again.journal.recovered).toEqual({
        ...recovered,
        promised: promised(100),
        entries: [...recovered.entries, ...more],
      });
      const aboutLog = again.lines.filter(
        ({ fields }) => fields.file !== `${crashedCopy}/promises`,
      );
      expect(aboutLog).toEqual([]);
      await again.journal.close();
    }),
    { numRuns: 150 },
  );
});

/** Executes the script, and records what was durable after each call. */
async function runScript(journal: Journal, calls: readonly (readonly Plan[])[]): Promise<History> {
  const moments: DurableState[] = [{ log: [], promised: null }];
  let log: readonly Entry[] = [];
  let lastPromise: Recovered["promised"] = null;
  let snapshot: Recovered["snapshot"] = null;
  let label = 0;
  for (const plans of calls) {
    const writes: Write[] = [];
    for (const { kind, back, count } of plans) {
      label += 1;
      const base = snapshot?.at.index ?? 0;
      const known: readonly Position[] = [origin, ...log];
      const at: Position = known[Math.max(known.length - 1 - back, base)] ?? origin;
      if (kind === "promise") {
        lastPromise = promised(label);
        writes.push({ kind, promised: lastPromise });
      } else if (kind === "entries") {
        const entries = entriesAfter(at, count, `${label}-`);
        log = [...log.slice(0, at.index), ...entries];
        writes.push({ kind, after: at.index, entries });
      } else {
        snapshot = snapshotAt(at, label);
        if (kind === "install") log = log.slice(0, at.index);
        writes.push(
          kind === "install"
            ? { kind, snapshot }
            : { kind, snapshot, keepAfter: Math.max(at.index - count, 0) },
        );
      }
      moments.push({ log, promised: lastPromise });
    }
    await journal.write(writes);
  }
  return { moments, snapshot };
}

function applyDamage(directory: string, harm: Damage): void {
  const names = readdirSync(directory).filter((name) => !name.startsWith("lock"));
  const name = names[harm.file % names.length];
  if (name === undefined) return;
  const path = join(directory, name);
  const place = harm.place * statSync(path).size;
  if (harm.kind === "cut") {
    truncateSync(path, Math.floor(place));
    return;
  }
  const bytes = readFileSync(path);
  const offset = Math.floor(place);
  bytes[offset] = (bytes[offset] ?? 0) ^ (1 << Math.floor((place - offset) * 8));
  writeFileSync(path, bytes);
}

function expectDurableState(
  recovered: Recovered,
  { moments, snapshot }: History,
  harm: readonly Damage[],
): void {
  const final = moments.at(-1) ?? expect.fail();
  const base = recovered.snapshot?.at.index ?? 0;
  if (harm.length === 0) {
    expect(recovered).toEqual({
      promised: final.promised,
      snapshot,
      entries: final.log.slice(base),
    });
    return;
  }
  const promises = [...new Set(moments.map((moment) => moment.promised))];
  expect([...promises.slice(-2), null]).toContainEqual(recovered.promised);
  if (recovered.snapshot !== null) expect(recovered.snapshot).toEqual(snapshot);
  const hashes = recovered.entries.map(({ hash }) => hash).join();
  const baseHash = recovered.snapshot?.at.hash ?? origin.hash;
  const possible = moments
    .filter(({ log }) => (base === 0 ? origin : log[base - 1])?.hash === baseHash)
    .map(({ log }) =>
      log
        .slice(base)
        .map(({ hash }) => hash)
        .join(),
    );
  expect(["", ...possible]).toContain(hashes);
}
