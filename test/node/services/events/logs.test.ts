/** How often an endpoint is asked for logs, whatever it allows. */
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { failover } from "../../../../node/src/chain/endpoints/failover.ts";
import { RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import type { ClusterError } from "../../../../node/src/errors.ts";
import { createLogCache, readLogs } from "../../../../node/src/services/events/logs.ts";
import { skipPauses } from "../../../support/pauses.ts";
import { paid, shop, topic } from "./plainChain.ts";

skipPauses();

const to = 20_000;
const refusal = (code: number, message: string) =>
  new RpcRefusal(code, message, null, { method: "eth_getLogs", status: 200 });

/**
 * Reads all blocks, in as many polls as it takes.
 *
 * @param refuse the error for the call of that number, from 1, and for a range of so many blocks
 * @returns the sizes of the ranges that the endpoint was asked for
 */
async function read(refuse: (call: number, blocks: number) => RpcRefusal | null) {
  const ranges: number[] = [];
  const { call } = failover([
    {
      name: "rpc 1",
      async call(_, [filter]) {
        const { fromBlock, toBlock } = filter as Readonly<Record<string, string>>;
        ranges.push(Number(toBlock) - Number(fromBlock) + 1);
        const error = refuse(ranges.length, ranges.at(-1) ?? 0);
        if (error !== null) throw error;
        return [];
      },
    },
  ]);
  const logCache = createLogCache();
  let cursor = { block: 0, hash: "", timestamp: 0 };
  while (cursor.block < to) {
    const of = { source: "shop", address: shop, events: { [topic]: paid }, cursor };
    const found = await readLogs(call, of, { to, settled: to, requiredBlock: 0 }, logCache).catch(
      () => null,
    );
    cursor = { ...cursor, block: found?.end ?? cursor.block };
  }
  return ranges;
}

test.each([3, 10, 13])(
  "a rate limit that refuses %i calls causes each to be retried",
  async (refused) => {
    const ranges = await read((call) =>
      call > refused ? null : refusal(-32_016, "over rate limit"),
    );
    expect(ranges).toEqual(Array.from({ length: refused + 1 }, () => to));
  },
);

test("the size of log queries converges to the RPC endpoint's block limit", async () => {
  const ranges = await read((_, blocks) =>
    blocks > 10 ? refusal(-32_600, "up to a 10 block range") : null,
  );
  expect(ranges.length).toBeLessThan(to / 10 + 60);
});

test("a service's copy of this code splits a range that the node's copy reports as too large", async () => {
  const copy: { ClusterError: typeof ClusterError } = await import(
    `${resolve("node/src/errors.ts")}?copy`
  );
  async function call(_method: string, [filter]: readonly unknown[]) {
    const { fromBlock, toBlock } = filter as Readonly<Record<string, string>>;
    if (Number(toBlock) - Number(fromBlock) < 10) return [];
    throw new copy.ClusterError({ code: "chain.tooLarge" }, "up to a 10 block range");
  }
  const cursor = { block: 0, hash: "", timestamp: 0 };
  const of = { source: "shop", address: shop, events: { [topic]: paid }, cursor };
  const found = await readLogs(
    call,
    of,
    { to: 40, settled: 40, requiredBlock: 0 },
    createLogCache(),
  );
  expect(found?.end).toBe(40);
});

test("the size of log queries grows again after a stretch of blocks with many events", async () => {
  let isCrowded = true;
  const ranges = await read((_, blocks) => {
    if (blocks > 4 && isCrowded) return refusal(-32_005, "query returned more than 10000 results");
    isCrowded &&= blocks > 4;
    return null;
  });
  expect(ranges.length).toBeLessThan(40);
});

test("blocks read before a failure are not read again", async () => {
  const ranges = await read((call, blocks) => {
    if (blocks > 5_000) return refusal(-32_600, "block range is too large");
    return call === 6 ? refusal(-32_600, "Must be authenticated!") : null;
  });
  const refused = ranges.filter((blocks, at) => blocks > 5_000 || at === 5);
  const sum = (all: readonly number[]) => all.reduce((total, blocks) => total + blocks, 0);
  expect(sum(ranges) - sum(refused)).toBe(to);
});
