import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Write } from "../../../node/src/consensus/effect.ts";
import { hash, memberId } from "../../../node/src/consensus/state/ids.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { openTestJournal, promised } from "./sample.ts";

const [beginning, member] = [hash("1".repeat(64)), memberId(`0x${"2".repeat(40)}`)];
const omissions = [{ beginning, members: [member] }];
const format1 = `{"format":1,"omissions":[{"beginning":"${beginning}","members":["${member}"]}]}`;

/** Opens the journal, writes, and closes it. @returns what it held when it was opened */
async function restart(directory: string, ...writes: readonly Write[]) {
  const { journal } = await openTestJournal(directory);
  await journal.write(writes);
  await journal.close();
  return journal.recovered;
}

test("the journal keeps the omissions through a restart", async () => {
  const directory = temporaryFolder();
  await restart(directory, { kind: "omissions", omissions });
  expect((await restart(directory)).omissions).toEqual(omissions);
});

test.each([
  { title: "in format 1 is read", text: format1, expected: omissions },
  { title: "that is torn is ignored", text: format1.slice(0, 40), expected: undefined },
  { title: "in a later format is ignored", text: format1.replace(":1", ":2"), expected: undefined },
])("a file of omissions $title", async ({ text, expected }) => {
  const directory = temporaryFolder();
  writeFileSync(join(directory, "omissions.json"), text);
  expect((await restart(directory)).omissions).toEqual(expected);
});

test("a promise does not wait for omissions that cannot be written", async () => {
  const directory = temporaryFolder();
  mkdirSync(join(directory, "omissions.json.new"));
  await restart(
    directory,
    { kind: "omissions", omissions },
    { kind: "promise", promised: promised(2) },
  );
  expect((await restart(directory)).promised).toEqual(promised(2));
});
