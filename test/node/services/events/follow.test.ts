import { expect, test } from "vitest";
import { readSource } from "../../../../node/src/services/events/follow.ts";
import {
  createLogCache,
  fetchHeader,
  type Rpc,
} from "../../../../node/src/services/events/logs.ts";
import { paid, plainChain, shop, topic } from "./plainChain.ts";

const head = { block: 23_456_789, hash: "0x0165ec15", timestamp: 23_456_789 };
const deployedAt = 21_987_654;
const followed = {
  source: "shop",
  address: shop,
  events: {},
  version: 1,
  startBlock: 0,
  cursor: { block: -1, hash: "", timestamp: 0 },
  confirmedBlocks: [],
  reportedBlocks: [],
  idleSeconds: 60,
};

/** @param stateFrom the first block whose state the endpoint still has */
function endpoint(stateFrom: number) {
  const methods: string[] = [];
  const rpc: Rpc = async (method, [first, second]) => {
    methods.push(method);
    if (method === "eth_getLogs") return [];
    if (method === "eth_getBlockByNumber") {
      return { number: first, hash: first, timestamp: first };
    }
    if (Number(second) < stateFrom) throw new Error("missing trie node");
    return Number(second) < deployedAt ? "0x" : "0x60";
  };
  return { rpc, asked: methods };
}

test("blocks from before a contract was deployed are not read for its events", async () => {
  const { rpc, asked: methods } = endpoint(0);
  const found = await readSource(rpc, { head, confirmations: 1 }, followed);
  expect(found).toMatchObject({ logReport: { blocks: [{ block: 21_900_000 }], logs: [] } });
  expect(methods).not.toContain("eth_getLogs");
});

test("all blocks are read if the RPC endpoint has no historical state", async () => {
  const { rpc, asked: methods } = endpoint(23_000_000);
  const found = await readSource(rpc, { head, confirmations: 1 }, followed);
  expect(found).toMatchObject({ logReport: { blocks: [{ block: 100_000 }] } });
  expect(methods).toContain("eth_getLogs");
});

test("an endpoint that lacks a confirmed block causes an error, not a reorganisation", async () => {
  const rpc: Rpc = async (_, [block]) =>
    Number(block) === 7 ? null : { number: block, hash: block, timestamp: block };
  const confirmedBlocks = [{ block: 7, hash: "0x7", timestamp: 7 }];
  const found = readSource(rpc, { head, confirmations: 1 }, { ...followed, confirmedBlocks });
  await expect(found).rejects.toThrow("the RPC endpoint has newer blocks, but not block 7");
});

test("a block whose logs need several reports is not fetched again for each part", async () => {
  const chain = plainChain();
  const amounts = Array.from({ length: 200 }, (_, at) => 7 + (at % 3));
  chain.mine(amounts);
  let readings = 0;
  const rpc: Rpc = (method, params, takeItem) => {
    if (takeItem !== undefined) readings += 1;
    return chain.rpc()(method, params, takeItem);
  };
  const [reported, logCache] = [[] as number[], createLogCache()];
  const newest = { block: 1, hash: chain.blocks[1]?.hash ?? "", timestamp: 2 };
  let { cursor }: Parameters<typeof readSource>[2] = followed;
  let polls = 0;
  for (; cursor.block < 1 || cursor.upTo !== undefined; polls += 1) {
    const of = { ...followed, events: { [topic]: paid }, cursor };
    const found = await readSource(rpc, { head: newest, confirmations: 1 }, of, logCache);
    if (found === null || !("logReport" in found)) throw new Error("nothing was seen");
    reported.push(...found.logReport.logs.map(({ data }) => Number(data.slice(0, 66))));
    cursor = found.logReport.blocks.at(-1) ?? cursor;
  }
  expect(reported).toEqual(amounts);
  expect(polls).toBeGreaterThan(50);
  expect(readings).toBe(2);
  expect(logCache.readAhead.size).toBe(0);
});

/** Polls once, 20 s after the settled block. The newest block has the only event. */
async function readFreshEvent(blockMs: number, rangeMax: number) {
  const chain = plainChain({ blockMs, rangeMax });
  const mineFor = (ms: number) => Array.from({ length: ms / blockMs }, () => chain.mine());
  const newest = async () => (await fetchHeader(chain.rpc(), "latest")) ?? head;
  mineFor(100_000);
  const settled = await newest();
  mineFor(20_000 - blockMs);
  chain.mine([1]);
  let calls = 0;
  const rpc: Rpc = (...args) => {
    calls += 1;
    return chain.rpc()(...args);
  };
  const source = { ...followed, events: { [topic]: paid }, cursor: settled };
  const found = await readSource(rpc, { head: await newest(), settled, confirmations: 1 }, source);
  return { calls, found };
}

test("a fresh event costs the same few calls on a 200 ms chain as on a 2 s chain", async () => {
  for (const blockMs of [200, 2_000]) {
    expect(await readFreshEvent(blockMs, 1_000)).toMatchObject({
      calls: 4,
      found: { logReport: { logs: [{ block: 120_000 / blockMs }] }, hasMore: false },
    });
  }
});

test("an endpoint that allows 5 blocks a query is read block by block on a 2 s chain, but not on a 200 ms chain", async () => {
  const [slow, fast] = [await readFreshEvent(2_000, 5), await readFreshEvent(200, 5)];
  expect(slow.found).toMatchObject({ logReport: { logs: [{ block: 60 }] } });
  expect(fast.found).toBeNull();
  expect(fast.calls).toBeLessThan(slow.calls);
});

test("each block of the last two minutes that has events can be rewound to, on a 200 ms chain", async () => {
  const chain = plainChain({ blockMs: 200, rangeMax: 1_000 });
  for (let block = 1; block <= 600; block += 1) chain.mine(block % 200 === 0 ? [1] : []);
  const newest = (await fetchHeader(chain.rpc(), "latest")) ?? head;
  const source = { ...followed, events: { [topic]: paid } };
  expect(await readSource(chain.rpc(), { head: newest, confirmations: 1 }, source)).toMatchObject({
    logReport: { blocks: [{ block: 200 }, { block: 400 }, { block: 600 }] },
  });
});
