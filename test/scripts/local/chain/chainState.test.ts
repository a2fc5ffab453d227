import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { copyChainState, repairChainState } from "../../../../scripts/local/chain/chainState.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const whole = JSON.stringify({ block: { number: 12 } });
const torn = whole.slice(0, 9);

test("a torn chain state file is renamed, and replaced by its last intact copy", async () => {
  const state = join(temporaryFolder(), "state.json");
  await writeFile(state, whole);
  await copyChainState(state);
  await writeFile(state, torn);

  expect(repairChainState(state)).toContain("restored the last backup");

  expect(await readFile(state, "utf8")).toBe(whole);
  expect(await readFile(`${state}.torn`, "utf8")).toBe(torn);
});

test("a torn chain state file never replaces an intact copy", async () => {
  const state = join(temporaryFolder(), "state.json");
  await writeFile(state, whole);
  await copyChainState(state);
  await writeFile(state, torn);

  await copyChainState(state);

  repairChainState(state);
  expect(await readFile(state, "utf8")).toBe(whole);
});

test("a torn chain state file without a copy is renamed, and the loss is reported", async () => {
  const state = join(temporaryFolder(), "state.json");
  await writeFile(state, torn);

  expect(repairChainState(state)).toContain("there is no backup");
  expect(existsSync(state)).toBe(false);
});

test("an intact or missing chain state file is left unchanged", async () => {
  const state = join(temporaryFolder(), "state.json");
  expect(repairChainState(state)).toBeNull();
  await writeFile(state, whole);
  expect(repairChainState(state)).toBeNull();
  expect(await readFile(state, "utf8")).toBe(whole);
});
