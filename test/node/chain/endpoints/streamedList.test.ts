import { expect, test } from "vitest";
import { takeItems } from "../../../../node/src/chain/endpoints/streamedList.ts";

async function* splitIntoChunks(text: string, length: number) {
  for (let at = 0; at < text.length; at += length) yield text.slice(at, at + length);
}

/** @param wanted the maximum number of items */
async function readItems(text: string, { length = 7, wanted = Number.POSITIVE_INFINITY } = {}) {
  const items: unknown[] = [];
  const rest = await takeItems(splitIntoChunks(text, length), (item) => items.push(item) < wanted);
  return { items, rest };
}

const logs = [{ data: "0x", topics: ["0x1", "0x2"] }, { data: "0x01", topics: [] }, { data: "" }];
const empty = '{"result":[]}';

test.each([1, 7, 1_000])(
  "list items are passed on as they arrive, in pieces of %i characters",
  async (length) => {
    for (const indent of [0, 2]) {
      const text = JSON.stringify({ jsonrpc: "2.0", id: 1, result: logs }, null, indent);
      expect(await readItems(text, { length })).toEqual({ items: logs, rest: empty });
      const [first] = logs;
      expect(await readItems(text, { length, wanted: 1 })).toEqual({ items: [first], rest: empty });
    }
    const text = JSON.stringify({ result: logs, id: 1 });
    expect(await readItems(text, { length })).toEqual({ items: logs, rest: empty });
    expect(await readItems(empty, { length })).toEqual({ items: [], rest: empty });
  },
);

test("a response without a list is returned unchanged", async () => {
  const refusal = JSON.stringify({
    error: { code: -32_000, message: '"result":[{}] is too much' },
  });
  expect(await readItems(refusal)).toEqual({ items: [], rest: refusal });
});

test("a response that is truncated or too expensive to parse is refused", async () => {
  await expect(readItems('{"result":[{"data":"0x"},')).rejects.toThrow("truncated");
  await expect(readItems(`{"result":[{"data":${"[".repeat(40_000)}}]}`)).rejects.toThrow("values");
  await expect(readItems(" ".repeat(40_000), { length: 1_000 })).rejects.toThrow(
    "32768 characters",
  );
});
