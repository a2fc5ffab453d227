import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import { flipBit, listDamagedFiles, openTestJournal, promised } from "./sample.ts";

test("one damaged copy of the promise record leaves the previous promise, and two damaged copies leave none", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  for (const value of [1, 2, 3]) {
    await journal.write([{ kind: "promise", promised: promised(value) }]);
  }
  await journal.close();
  flipBit(join(directory, "promises"), 40);

  const one = await openTestJournal(directory);
  expect(one.journal.recovered.promised).toEqual(promised(2));
  expect(one.counted).toEqual(["journal_damaged_total"]);
  expect(one.lines).toMatchObject([
    { level: "error", fields: { file: join(directory, "promises") } },
  ]);
  expect(listDamagedFiles(directory)).toEqual(["promises.damaged"]);
  await one.journal.close();
  flipBit(join(directory, "promises"), 4096 + 40);

  const none = await openTestJournal(directory);
  expect(none.journal.recovered.promised).toBeNull();
  await none.journal.write([{ kind: "promise", promised: promised(4) }]);
  await none.journal.close();
  expect((await openTestJournal(directory)).journal.recovered.promised).toEqual(promised(4));
});
