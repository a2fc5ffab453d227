import { expect, test } from "vitest";
import { createMemberNames } from "../../../../node/src/runtime/contract/memberNames.ts";
import {
  createNameLookup,
  type FindTokenNames,
} from "../../../../node/src/runtime/contract/nameLookup.ts";
import { createChainView } from "../../../support/chainViews.ts";
import { recordingLog } from "../../../support/recorders.ts";

const hourMs = 3_600_000;

function open(find: FindTokenNames) {
  const names = createMemberNames();
  const { log, lines } = recordingLog();
  const searches: (readonly bigint[])[] = [];
  let nowMs = 0;
  const lookup = createNameLookup({
    names,
    find(search) {
      searches.push(search.tokenIds);
      return find(search);
    },
    nowMs: () => nowMs,
    log,
    signal: new AbortController().signal,
  });
  async function show(tokens: readonly number[], laterMs: number): Promise<void> {
    nowMs += laterMs;
    lookup.onView(createChainView({ tokens }));
    await new Promise(setImmediate);
  }
  return { names, lookup, lines, searches, show };
}

test("each token name is looked up only once, even if it is empty", async () => {
  const { names, searches, show } = open(async ({ tokenIds, onName }) => {
    for (const id of tokenIds) onName(id, id === 2n ? "" : `node${id}`);
  });
  await show([1, 2], 0);
  await show([1, 2], hourMs);
  await show([1, 2, 3], hourMs);
  await show([1, 2, 3], hourMs);
  expect(searches).toEqual([[1n, 2n], [3n]]);
  expect([1n, 2n, 3n].map(names.forToken)).toEqual(["node1", "token-2", "node3"]);
});

test("a lookup that keeps failing pauses between attempts, gives up after five, and logs why", async () => {
  const { lines, searches, show } = open(() => Promise.reject(new Error("logs are disabled")));
  await show([1], 0);
  await show([1], 999);
  expect(searches).toHaveLength(1);
  for (let hour = 0; hour < 20; hour += 1) await show([1], hourMs);
  expect(searches).toHaveLength(5);
  expect(lines).toMatchObject([
    {
      fields: { reason: "Error: logs are disabled" },
      sentence: expect.stringContaining("its member is called token-1"),
    },
  ]);
});

test("a name lookup that hangs is not repeated, does not delay other tokens, and is not awaited forever", async () => {
  const { lookup, searches, show } = open(() => new Promise(() => undefined));
  lookup.onView(createChainView({ tokens: [1] }));
  expect(lookup.isExpected(1n)).toBe(true);
  await show([1, 2], hourMs);
  expect(searches).toEqual([[1n], [2n]]);
  await lookup.settled();
  expect(lookup.isExpected(1n)).toBe(false);
});
