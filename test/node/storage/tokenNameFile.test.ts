import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { FindTokenNames } from "../../../node/src/runtime/contract/nameLookup.ts";
import { withTokenNameFile } from "../../../node/src/storage/tokenNameFile.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { recordingLog } from "../../support/recorders.ts";

/** Looks up the names as a node that has just started. */
async function lookUp(directory: string, tokenIds: readonly bigint[], contract = "0xc0") {
  const asked: bigint[] = [];
  const fromChain: FindTokenNames = async (search) => {
    asked.push(...search.tokenIds);
    for (const id of search.tokenIds) search.onName(id, `node${id}`);
  };
  const { log } = recordingLog();
  const find = withTokenNameFile(fromChain, { directory, chainId: 1, contract, log });
  const names: string[] = [];
  const { signal } = new AbortController();
  await find({ tokenIds, newestBlock: 9n, onName: (_, name) => names.push(name), signal });
  return { asked, names };
}

test("only new token names are fetched from the chain after a restart", async () => {
  const directory = temporaryFolder();
  await lookUp(directory, [1n, 2n]);
  expect(await lookUp(directory, [1n, 2n, 3n])).toEqual({
    asked: [3n],
    names: ["node1", "node2", "node3"],
  });
});

test("the token name file is ignored if it belongs to another contract or is damaged", async () => {
  const directory = temporaryFolder();
  await lookUp(directory, [1n]);
  expect((await lookUp(directory, [1n], "0xc1")).asked).toEqual([1n]);
  await writeFile(join(directory, "token-names.json"), '{"chainId":');
  expect((await lookUp(directory, [1n], "0xc1")).asked).toEqual([1n]);
});

test("token names are found even if the name file cannot be written", async () => {
  const missing = join(temporaryFolder(), "missing");
  expect((await lookUp(missing, [1n])).names).toEqual(["node1"]);
});
