import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ChainError } from "../../../../node/src/chain/errors.ts";
import { type BlockRange, searchLogs } from "../../../../node/src/runtime/contract/logRanges.ts";

function listBlocks(from: bigint, to: bigint): readonly bigint[] {
  return Array.from({ length: Number(to - from) + 1 }, (_, index) => from + BigInt(index));
}

test("a search reads each block once within its budget, and claims the whole span only if it has read it", async () => {
  const tooLarge = new ChainError({ code: "chain.tooLarge", reason: "" }, "too large");
  const count = fc.bigInt(0n, 600n);
  const limits = fc.constantFrom(0n, 5n, 10n, 99n, 1_000n);
  await fc.assert(
    fc.property(count, count, limits, fc.nat(60), async (fromBlock, length, limit, requestsMax) => {
      let requests = 0;
      async function read(range: BlockRange) {
        requests += 1;
        if (range.toBlock - range.fromBlock >= limit) throw tooLarge;
        return { items: listBlocks(range.fromBlock, range.toBlock), isLast: false };
      }
      const toBlock = fromBlock + length;
      const { items, nextBlock, end } = await searchLogs({
        fromBlock,
        toBlock,
        read,
        requestsMax,
      });
      expect(items).toEqual(listBlocks(nextBlock + 1n, toBlock));
      expect(end === "wholeSpan").toBe(items[0] === fromBlock);
      expect(requests).toBeLessThanOrEqual(requestsMax);
      if (limit > 0n) expect(end).not.toBe("refused");
    }),
  );
});
