import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { signJson } from "../../../node/src/runtime/contract/signedJson.ts";
import { openStoredViewFile } from "../../../node/src/storage/storedViewFile.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { recordingLog } from "../../support/recorders.ts";
import {
  createEntry,
  createRecovery,
  createSigner,
  createStoredView,
} from "../runtime/contract/knowledge.ts";

const sample = join(import.meta.dirname, "storedView1.txt");
const stored = createStoredView();
const signer = createSigner(1);

function open() {
  const directory = temporaryFolder();
  const { log, lines } = recordingLog();
  const file = openStoredViewFile({ directory, signer, log });
  return { file, lines, path: join(directory, "stored-view") };
}

test("a view is stored in format 1", async () => {
  const { file, path } = open();
  await file.save(stored);
  await expect(await readFile(path, "utf8")).toMatchFileSnapshot(sample);
});

test("a file in format 1 can be read", async () => {
  const { file, path } = open();
  await copyFile(sample, path);
  expect(await file.read()).toEqual(stored);
});

test("a view with a recovery is stored in format 2, and read again", async () => {
  const { file, path } = open();
  const view = { ...stored.view.view, recoveries: 1 };
  const recovered = { ...stored, view: { ...stored.view, view, recovery: createRecovery(1) } };
  await file.save(recovered);
  await expect(await readFile(path, "utf8")).toMatchFileSnapshot("storedView2.txt");
  expect(await file.read()).toEqual(recovered);
});

test("14.1 a new block causes no write, but a new admission does", async () => {
  const { file } = open();
  const view = { ...stored.view, block: { ...stored.view.block, number: 101n } };
  await file.save(stored);
  await file.save({ ...stored, view });
  expect(await file.read()).toEqual(stored);
  const changed = { ...stored, view, admissions: [createEntry(1, false)] };
  await file.save(changed);
  expect(await file.read()).toEqual(changed);
});

test("a stored view keeps the app epochs", async () => {
  const { file } = open();
  const { machine, admission } = createEntry(1);
  const appEpochs = { oldest: 1, current: 2 };
  const rotated = { ...stored, admissions: [{ machine, admission: { ...admission, appEpochs } }] };
  await file.save(rotated);
  expect(await file.read()).toEqual(rotated);
});

const purpose = "dstack-cluster/stored-view";
const damaged = "is damaged, or belongs to another wallet";

test.each<[string, (text: string) => string, string]>([
  ["is empty", () => "", damaged],
  ["is cut off", (text) => text.slice(0, -9), damaged],
  ["was changed", (text) => text.replace('"owner":"0x"', '"owner":"0y"'), damaged],
  [
    "is another wallet's",
    () => signJson(createSigner(2), purpose, { format: 1, ...stored }),
    damaged,
  ],
  [
    "is newer",
    () => signJson(signer, purpose, { format: 3, ...stored }),
    "is not in format 1 or 2",
  ],
])("14.1 a file that %s is not used", async (_, change, problem) => {
  const { file, path } = open();
  await writeFile(path, change(await readFile(sample, "utf8")));
  expect(await file.read()).toEqual({ problem: `the file stored-view ${problem}` });
});

test("a failed write is reported once, and is repeated at the next call", async () => {
  const { file, path, lines } = open();
  await mkdir(`${path}.new`);
  await file.save(stored);
  await file.save(stored);
  expect(lines.map(({ level }) => level)).toEqual(["warn", "debug"]);
  expect(await file.read()).toEqual({ problem: "the file stored-view does not exist" });
  await rm(`${path}.new`, { recursive: true });
  await file.save(stored);
  expect(await file.read()).toEqual(stored);
});
